"""The one list of Samba's modules for a described share, each with its options."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from attrs import frozen

from orchestrator.config import Config
from orchestrator.subjects.flusher.samba_lines import report_lines, takes_modules
from orchestrator.subjects.recycle.samba_lines import recycle_lines
from orchestrator.subjects.shares.access import admins_of
from orchestrator.subjects.shares.section import ShareSection, option_id
from orchestrator.subjects.versions.files import shadow_copy_lines

MODULE_OPTIONS = frozenset(("vfsobjects", "vfsobject"))


@frozen
class VfsPart:
    """What one subject adds to a share: names for `vfs objects`, and further lines of its section."""

    modules: tuple[str, ...] = ()
    lines: tuple[str, ...] = ()


def _streams(config: Config, share: ShareSection) -> VfsPart:
    """Return the modules and options for named streams and Apple's extensions. A Mac asks for Apple's extensions only
    at its first share, so all shares have them. Samba would otherwise refuse names that begin with `._`, which ZIP
    archives from a Mac have. And it would confirm a change of nothing but the owner without making it, so that an
    administrator could not take a file over (seen with Samba 4.22)."""
    if not config.samba.streams:
        return VfsPart()
    lines = ["fruit:veto_appledouble = no"]
    if admins_of(config, share):
        lines.append("fruit:ignore_zero_aces = no")
    if share.time_machine:
        lines += ("fruit:time machine = yes", f"fruit:time machine max size = {share.time_machine}")
    return VfsPart(("fruit", "streams_xattr"), tuple(lines))


def _reports(config: Config, share: ShareSection) -> VfsPart:
    lines = report_lines(config, share)
    return VfsPart(("full_audit",), lines) if lines else VfsPart()


def _previous_versions(config: Config, share: ShareSection) -> VfsPart:
    lines = shadow_copy_lines(config, share) if share.is_managed else ()
    return VfsPart(("shadow_copy2",), lines) if lines else VfsPart()


def _windows_rights(_config: Config, share: ShareSection) -> VfsPart:
    return VfsPart(("acl_xattr",)) if share.is_managed else VfsPart()


def _recycle_bin(config: Config, share: ShareSection) -> VfsPart:
    """It follows acl_xattr, which deletes as root where only a Windows ACL allows that."""
    lines = recycle_lines(config, share)
    return VfsPart(("recycle",), lines) if lines else VfsPart()


def _flush_at_close(config: Config, share: ShareSection) -> VfsPart:
    """Return the module and options for a share with `sync`. syncops flushes a file at its close, with its size, its
    times, and what the server has copied into it. Changes of names are left to the mount and the flusher, because the
    syncops of Samba 4.22 flushes only a share's top folder."""
    lines = ("strict sync = yes", "sync always = yes")
    if not share.sync:
        return VfsPart()
    return VfsPart(("syncops",), (*lines, "syncops:onmeta = no")) if takes_modules(config) else VfsPart((), lines)


PARTS: tuple[Callable[[Config, ShareSection], VfsPart], ...] = (
    _reports,
    _streams,
    _previous_versions,
    _windows_rights,
    _recycle_bin,
    _flush_at_close,
)
"""In the order in which a request passes them. Each gives an empty part if cluster.toml does not ask for its subject."""


def _has_own_list(config: Config, share: ShareSection) -> bool:
    return (
        share.is_managed or bool(config.samba.streams) or not MODULE_OPTIONS.isdisjoint(map(option_id, share.options))
    )


def mounts_with_added_modules(config: Config) -> list[str]:
    """Return the GFS2 mounts whose shares get modules from modules.sh."""
    lacking = (one for one in config.share.values() if not _has_own_list(config, one))
    adds = config.samba.clustering == "ctdb" or any(make(config, one).modules for one in lacking for make in PARTS)
    return [one.mount for one in config.filesystem.values() if adds]


def vfs_lines(config: Config, share: ShareSection, own: Sequence[str]) -> Iterator[str]:
    """Yield the `vfs objects` line of a share, and the options of these modules. `own`: the modules of the share's
    `options`, which come before ours. Without them, a share without lists or streams keeps the modules of smb.conf's
    [global]."""
    parts = [make(config, share) for make in PARTS]
    if _has_own_list(config, share):
        ours = {name for part in parts for name in part.modules}
        own = [name for name in own if name not in ours]  # these work only in our order
        clustered = ["fileid"] if config.samba.clustering == "ctdb" else []
        modules = dict.fromkeys((*clustered, *own, *(name for part in parts for name in part.modules)))
        yield f"vfs objects = {' '.join(modules)}"
    yield from (line for part in parts for line in part.lines)
