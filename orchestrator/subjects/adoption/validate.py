"""The safeguards that a pair has although cluster.toml does not name them. Pure.

Each one would change a pair that runs without it. So `Config.assumed` lists them, and each can be taken back once the
nodes have been read (`subjects/adoption/settle_defaults.py`).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from attrs import evolve

from orchestrator.config.assumed_default import AssumedDefault, Safeguard
from orchestrator.config.mount_options import NO_CTDB_LOCK
from orchestrator.config.sections import FREEZE, Config
from orchestrator.subjects.exports.section import SUBTREE_CHECK, checks_subtree
from orchestrator.subjects.shares.section import EVERY_USER, USUAL_ADMINS, option_id
from orchestrator.subjects.shares.validate import why_no_new_share


def with_defaults(config: Config) -> Config:
    """Fill in the safeguards that cluster.toml leaves out. The shares have their places already."""
    if config.cluster.uses_cman:
        return config
    finders = (_common_locks, _share_folders, _admins) if _is_samba_ours(config) else ()
    for find in (*finders, _fencing, _exports):  # only a share that has its folder can have administrators
        for one in tuple(find(config)):
            config = evolve(_switched(config, one, on=True), assumed=(*config.assumed, one))
    return config


def without_defaults(config: Config, kept: Iterable[AssumedDefault]) -> Config:
    """Take these assumed defaults back, and note them in `Config.kept`."""
    for one in kept:
        rest = tuple(other for other in config.assumed if other != one)
        config = evolve(_switched(config, one, on=False), assumed=rest, kept=(*config.kept, one))
    return config


def _switched(config: Config, default: AssumedDefault, *, on: bool) -> Config:
    name = default.name
    match default.safeguard:
        case Safeguard.COMMON_LOCKS:
            return evolve(config, samba=evolve(config.samba, clustering="ctdb" if on else ""))
        case Safeguard.ADMINS:
            return evolve(config, samba=evolve(config.samba, admins=[USUAL_ADMINS] if on else None))
        case Safeguard.FENCING:
            resource = evolve(config.resource[name], fencing=FREEZE if on else "")
            return evolve(config, resource={**config.resource, name: resource})
        case Safeguard.ONLY_NFS4:
            return evolve(config, nfs=evolve(config.nfs, version3=False if on else None))
        case Safeguard.SUBTREE_CHECK:
            options = [one for one in config.export[name].option_list if one != SUBTREE_CHECK] + [SUBTREE_CHECK] * on
            export = evolve(config.export[name], options=",".join(options))
            return evolve(config, export={**config.export, name: export})
        case Safeguard.FOLDER | Safeguard.FOLDER_AND_RIGHTS:
            share = evolve(config.share[name], path=name if on else "")
            if default.safeguard is Safeguard.FOLDER_AND_RIGHTS:
                share = evolve(share, write=[EVERY_USER] if on else [])
            return evolve(config, share={**config.share, name: share})


def _is_samba_ours(config: Config) -> bool:
    return bool(config.share) and config.samba.smb_conf not in config.cluster.own_files


def _common_locks(config: Config) -> Iterator[AssumedDefault]:
    options = {option for one in config.filesystem.values() for option in one.options.split(",")}
    both_serve = config.has_gfs2 and len(set(config.samba.serve_on)) != 1
    if both_serve and not config.samba.clustering and options.isdisjoint(NO_CTDB_LOCK):
        yield AssumedDefault(Safeguard.COMMON_LOCKS)


def _share_folders(config: Config) -> Iterator[AssumedDefault]:
    """A share with `options` and without lists is its owner's, and so `up` makes no folder for it."""
    for name, share in config.share.items():
        if share.filesystem and not share.path and not why_no_new_share(name):
            if share.is_managed:
                yield AssumedDefault(Safeguard.FOLDER, name)
            elif not share.options:
                yield AssumedDefault(Safeguard.FOLDER_AND_RIGHTS, name)


def _admins(config: Config) -> Iterator[AssumedDefault]:
    shares = [one for one in config.share.values() if one.is_managed and not one.private]
    has_own = any(option_id(key) == "adminusers" for one in shares for key in one.options)
    if shares and config.samba.admins is None and not has_own:
        yield AssumedDefault(Safeguard.ADMINS)


def _exports(config: Config) -> Iterator[AssumedDefault]:
    """Only on GFS2 can the locks of NFS 3 crash a node."""
    unsaid = (name for name, one in config.export.items() if checks_subtree(one.option_list) is None)
    yield from (AssumedDefault(Safeguard.SUBTREE_CHECK, name) for name in unsaid)
    if config.has_gfs2 and config.export and config.nfs.version3 is None:
        yield AssumedDefault(Safeguard.ONLY_NFS4)


def _fencing(config: Config) -> Iterator[AssumedDefault]:
    """With `on_nodes`, DRBD fences whatever the nodes have, because a take-over depends on it."""
    if config.supervise.on_nodes or len(config.storage_nodes) != 2:
        return
    for name, section in config.resource.items():
        default = AssumedDefault(Safeguard.FENCING, name)
        is_open = not section.fencing and name not in config.resources_without_disk_keys
        if is_open and _switched(config, default, on=True).needs_tickets(name):
            yield default
