"""What [versions] applies to, what it implies, and what it needs."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.config.sections import Config, ServedFolder

CSUMS_ALG = "sha256"


def served_folders(config: Config) -> dict[str, ServedFolder]:
    """Return all shares and exports by name. A share hides an export of the same name."""
    return {**config.export, **config.share}


def _served_resources(config: Config) -> list[str]:
    served: tuple[ServedFolder, ...] = (*config.share.values(), *config.export.values())
    below = (config.above_drbd.get(one.service or one.filesystem) for one in served)
    return list(dict.fromkeys(one.resource for one in below if one is not None and one.resource in config.resource))


def versioned_resource(config: Config) -> str:
    """Return the resource that has the shares and exports; "" without [versions]."""
    return next(iter(_served_resources(config)), "") if config.versions is not None else ""


def with_defaults(config: Config) -> Config:
    """Give the versioned resource a `csums_alg` if it has none. Without checksums, a resync rewrites equal blocks, and
    each block takes new room in the pool."""
    name = versioned_resource(config)
    if not name or config.resource[name].csums_alg:
        return config
    return evolve(
        config,
        resource={**config.resource, name: evolve(config.resource[name], csums_alg=CSUMS_ALG)},
        given={**config.given, name: config.given.get(name, frozenset()) | {"csums_alg"}},
    )


def conflicts(config: Config) -> Iterator[str]:
    """Yield the mistakes in [versions] and its unmet requirements, each as `key: what was expected`."""
    if config.versions is None:
        return
    yield from config.versions.problems()
    resources = _served_resources(config)
    if not config.supervise.on_nodes:
        yield "versions: it needs on_nodes = true in [supervise], because each node guards its own pool"
    elif not (config.share or config.export):
        yield "versions: it needs a [share.NAME] or an [export.NAME]"
    elif len(resources) > 1:
        yield f"versions: all shares and exports have to be on one resource, not on {' and '.join(resources)}"
    elif any(config.resource[name].volume for name in resources) or any(
        one.also_on for one in config.filesystem.values() if one.resource in resources
    ):
        yield "versions: the shares have to be on one disk, without further volumes or `also_on`"
    elif any(one.type == "btrfs" for one in config.service.values() if one.resource in resources):
        yield "versions: it works with ext4, XFS and GFS2, not with btrfs"
