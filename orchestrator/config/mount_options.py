"""The options of a mount: those of cluster.toml, and those that its shares need."""

from __future__ import annotations

from orchestrator.config.sections import Config


def options_for_shares(config: Config, name: str) -> tuple[str, ...]:
    """`name`: a service or a file system. Samba flushes data, but no new, renamed or deleted name. `dirsync` does that.
    GFS2 ignores it, and has ACLs only if it is asked to."""
    shares = [one for one in config.share.values() if one.is_managed and name in (one.service, one.filesystem)]
    if not shares or config.samba.clustering == "none":
        return ()
    safe = any(one.sync for one in shares)
    if name in config.service:
        return ("dirsync",) if safe else ()
    return ("acl", "sync") if safe else ("acl",)


def mount_options(config: Config, name: str) -> str:
    """As mount(8) takes them."""
    written = (config.service.get(name) or config.filesystem[name]).options
    return ",".join(filter(None, (written, *options_for_shares(config, name)))) or "defaults"
