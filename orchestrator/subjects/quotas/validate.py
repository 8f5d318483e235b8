"""The mistakes in [quota], and in the `quota` of a share."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config.sections import Config
from orchestrator.subjects.exports.section import ExportSection
from orchestrator.subjects.quotas.section import NO_LIMIT, QuotaSection
from orchestrator.subjects.shares.access import lies_in
from orchestrator.subjects.shares.section import ShareSection, option_id
from orchestrator.subjects.shares.validate import SIZE


def mistakes(config: Config) -> Iterator[str]:
    """Yield each as `key: what was expected`."""
    sizes = {"quota.each_user": config.quota.each_user}
    sizes |= {f"quota.users.{name}": size for name, size in config.quota.users.items()}
    sizes |= {f"share.{name}.quota": one.quota for name, one in config.share.items() if one.quota}
    for key, size in sizes.items():
        if size != NO_LIMIT and not SIZE.fullmatch(size):
            yield f'{key}: a size such as "500M", "20G" or "2T" was expected, or "{NO_LIMIT}", found {size!r}'
    spelt: dict[str, str] = {}
    for name, size in config.quota.users.items():
        if config.quota.users[first := spelt.setdefault(name.lower(), name)] != size:
            yield f"quota.users.{name}: {first} is the same user to Samba, and has another limit. Remove one of the two"
    if config.quota != QuotaSection() and (not config.share or config.cluster.uses_cman):
        yield "quota: it needs a [share.NAME], and is not possible with profile rhcs"
    for name, share in config.share.items():
        if share.quota:
            yield from (f"share.{name}.quota: {why}" for why in _why_no_quota(config, name, share))


def _why_no_quota(config: Config, name: str, share: ShareSection) -> Iterator[str]:
    if share.private:
        yield "a private folder counts for its user. Write this size as `each_user` into [quota]"
    elif not share.folder_names:
        yield "the top of a mount has the server's own state. Name a folder in `path`"
    if "inheritowner" in map(option_id, share.options):
        yield "it sets `inherit owner`. Remove that option"
    others: dict[str, ShareSection | ExportSection] = {
        f"share {key}": one for key, one in config.share.items() if key != name
    }
    others |= {f"export {key}": one for key, one in config.export.items()}
    for what, other in others.items():
        if lies_in(config, share, other) or lies_in(config, other, share):
            yield f"the {what} reaches the same files, and what is written through it would not count"
