"""The safeguards that a pair has although cluster.toml does not name them. Pure."""

from __future__ import annotations

from attrs import evolve

from orchestrator.config.mount_options import NO_CTDB_LOCK
from orchestrator.config.sections import FREEZE, Config
from orchestrator.subjects.exports.section import SUBTREE_CHECK, checks_subtree
from orchestrator.subjects.shares.section import EVERY_USER, KEY_OF_OPTION, USUAL_ADMINS, option_id
from orchestrator.subjects.shares.validate import can_be_managed, why_no_new_share

OWNERS_RIGHTS = frozenset(
    (*KEY_OF_OPTION, "guestonly", "adminusers", "forceuser", "forcegroup", "group", "syncalways", "strictsync")
)
"""Options that say what the keys of a share would say."""


def with_defaults(config: Config) -> Config:
    """Fill in the safeguards that cluster.toml leaves out. The shares have their places already."""
    if config.cluster.uses_cman:
        return config
    if config.share and config.samba.smb_conf not in config.cluster.own_files:
        config = _with_admins(_with_share_folders(_with_common_locks(config)))
    return _with_confined_exports(_with_fencing(config))


def _with_common_locks(config: Config) -> Config:
    options = {option for one in config.filesystem.values() for option in one.options.split(",")}
    both_serve = config.has_gfs2 and len(set(config.samba.serve_on)) != 1
    if both_serve and not config.samba.clustering and options.isdisjoint(NO_CTDB_LOCK):
        return evolve(config, samba=evolve(config.samba, clustering="ctdb"))
    return config


def _with_share_folders(config: Config) -> Config:
    """Only a share whose `options` decide who gets in is its owner's, and so `up` makes no folder for it."""
    shares = dict(config.share)
    for name, share in config.share.items():
        is_plain = not share.is_managed and OWNERS_RIGHTS.isdisjoint(map(option_id, share.options))
        if share.filesystem and (share.is_managed or is_plain):
            managed = evolve(share, write=[EVERY_USER]) if is_plain else share
            managed = evolve(managed, path=share.path or ("" if why_no_new_share(name) else name))
            shares[name] = managed if share.is_managed or (managed.path and can_be_managed(name, managed)) else share
    return evolve(config, share=shares)


def _with_admins(config: Config) -> Config:
    """Only a share that has its folder can have administrators."""
    shares = [one for one in config.share.values() if one.is_managed and not one.private]
    has_own = any(option_id(key) == "adminusers" for one in shares for key in one.options)
    if shares and config.samba.admins is None and not has_own:
        return evolve(config, samba=evolve(config.samba, admins=[USUAL_ADMINS]))
    return config


def _with_confined_exports(config: Config) -> Config:
    """Only on GFS2 can the locks of NFS 3 crash a node."""
    confined = {
        name: evolve(one, options=",".join((*one.option_list, SUBTREE_CHECK)))
        for name, one in config.export.items()
        if checks_subtree(one.option_list) is None
    }
    config = evolve(config, export=config.export | confined)
    if config.has_gfs2 and config.export and config.nfs.version3 is None:
        return evolve(config, nfs=evolve(config.nfs, version3=False))
    return config


def _with_fencing(config: Config) -> Config:
    """With `on_nodes`, DRBD fences whatever the nodes have, because a take-over depends on it."""
    if config.supervise.on_nodes or len(config.storage_nodes) != 2:
        return config
    for name, section in config.resource.items():
        fenced = evolve(config, resource=config.resource | {name: evolve(section, fencing=FREEZE)})
        if not section.fencing and name not in config.resources_without_disk_keys and fenced.needs_tickets(name):
            config = fenced
    return config
