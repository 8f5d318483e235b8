"""The pair's name in its domain, and how Samba and the scripts are told of the membership."""

from __future__ import annotations

from ipaddress import ip_address

from orchestrator.config import Config
from orchestrator.subjects.shares.section import STATE_FOLDER
from orchestrator.subjects.users.settings import FOLDER_SCRIPT
from orchestrator.text.node_records import RECORD_PATHS
from states.subjects.domain.facts import WantedMembership

SCRIPTS = (FOLDER_SCRIPT, "subjects/domain/act.sh")


def dns_name(config: Config) -> str:
    """Kerberos works under this name, and under its first part."""
    return f"{config.server_name}.{config.domain.realm}".lower()


def wanted_membership(config: Config) -> WantedMembership:
    """What cluster.toml says."""
    names = config.domain.realm.upper(), config.server_name.upper()
    return WantedMembership(
        *names, config.domain.ids, dns_name(config), frozenset(str(ip_address(one)) for one in config.samba_addresses)
    )


def membership_path(config: Config) -> str:
    """The record of the join. Its one line is `REALM WORKGROUP SERVER IDS OTHER-IDS`."""
    return f"{config.samba_mount}/{STATE_FOLDER}/domain"


def start_domain_argv(config: Config) -> tuple[str, ...]:
    """The call of the layer `domain`."""
    return "start_domain", membership_path(config), dns_name(config), *config.samba_addresses[:1]


def domain_global_lines(config: Config) -> tuple[str, ...]:
    """Lines for [global]."""
    return (f"include = {RECORD_PATHS['DOMAIN_SETTINGS_FILE']}",) if config.domain.realm else ()
