"""What follows from the shares and exports of a cluster.toml: where each one lies, and the units of its service."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeVar

from attrs import evolve

from orchestrator.config.sections import Config, ServedFolder
from states.model.distributions import all_unit_names

Served = TypeVar("Served", bound=ServedFolder)


def apply_file_server_defaults(config: Config) -> Config:
    """Fill in the places of shares and exports, and the units that their services need. A second call changes
    nothing."""
    config = evolve(config, share={name: with_default_place(config, name, one) for name, one in config.share.items()})
    exports = {name: evolve(one, path=one.path or name) for name, one in config.export.items()}
    config = evolve(config, export={name: with_default_place(config, name, one) for name, one in exports.items()})
    return evolve(
        config, service={name: evolve(one, units=_all_units(config, name)) for name, one in config.service.items()}
    )


def _implied_units(config: Config, service: str) -> Iterator[str]:
    """Yield the units that a service needs for its shares and exports, in start order, as keys of
    `distributions.UNITS`."""
    if service == config.samba_service:
        yield "samba"
        yield from (("winbind",) if config.domain.realm else ())  # subjects/domain/layers.py says why it is the second
    if service == config.nfs_service:
        yield "nfs"  # last, because its grace period begins with its start


def _all_units(config: Config, service: str) -> list[str]:
    """Return the written and the implied units of a service. A written unit keeps its name and its place. An implied
    unit is inserted before the units that have to start after it."""
    units = list(config.service[service].units)
    place = len(units)
    for names in map(all_unit_names, reversed(list(_implied_units(config, service)))):
        written = [at for at, unit in enumerate(units) if unit.removesuffix(".service") in names]
        if not written:
            units.insert(place, names[0])
        place = min([place, *written])
    return units


def with_default_place(config: Config, name: str, section: Served) -> Served:
    """Fill in the place of a share or an export. A section that names no place gets the only service or file system. In
    a service, the default folder has the section's name."""
    service, filesystem = section.service, section.filesystem
    mounted = [key for key, one in config.service.items() if one.mount]
    if not (service or filesystem) and len(mounted) + len(config.filesystem) == 1:
        service, filesystem = "".join(mounted), "".join(config.filesystem)
    path = section.path or (name if service else "")
    return evolve(section, service=service, filesystem=filesystem, path=path)  # type: ignore[misc]  # a protocol


def place_problems(config: Config, section: ServedFolder) -> Iterator[str]:
    """Yield what is wrong with the `service` or `filesystem` of a share or an export, as `key: what was expected`."""
    services = ", ".join(name for name, one in config.service.items() if one.mount)
    filesystems = ", ".join(config.filesystem)
    if section.filesystem and section.filesystem not in config.filesystem:
        known = f"Write `service` instead: {services}" if services else f"The file systems are {filesystems or 'none'}"
        yield f"filesystem: there is no file system {section.filesystem!r}. {known}"
    elif section.service and (section.service not in config.service or not config.mount_of(section)):
        yield f"service: there is no service {section.service!r} with a `mount`. Those with one: {services or 'none'}"
    elif not (section.service or section.filesystem):
        if filesystems or services:
            yield f"{'filesystem' if filesystems else 'service'}: one of {filesystems or services} was expected"
        else:
            yield "service: a [service.NAME] with a `mount` was expected in this file, or a [filesystem.NAME]"
