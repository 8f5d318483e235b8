"""Creates the back end that cluster.toml asks for."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from orchestrator.config import Config
from orchestrator.names import NamePublishingBackEnd


def create_back_end(config: Config) -> NamePublishingBackEnd:
    """The one `[supervise.names]` asks for. Raises ValueError where it asks for none."""
    from orchestrator.names.dns_update import DnsUpdateBackEnd
    from orchestrator.names.external_program import ExternalProgramBackEnd
    from orchestrator.names.hosts_file import HostsFileBackEnd

    names = config.supervise.names
    match names.backend:
        case "dns":
            return DnsUpdateBackEnd(names, config.resolve_path(names.key_file) if names.key_file else None)
        case "exec":
            return ExternalProgramBackEnd(names, config.path.parent)
        case "hosts":
            return HostsFileBackEnd(names, config.resolve_path(names.file))
        case other:
            raise ValueError(f"no such back end: {other!r}")
