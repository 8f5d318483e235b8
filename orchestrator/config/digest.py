"""A short name for what a cluster.toml means, so that two machines can tell whether they have the same one.

Comments, the order of keys and defaults do not count, nor does what belongs to one machine: paths, SSH, the page. Of a
secret only its presence counts, because every user of a node can see the digest, and could test guesses against it.
"""

from __future__ import annotations

import hashlib
import json

from attrs import NOTHING, Factory, fields, has

from orchestrator.config.sections import Config, ResourceSection
from orchestrator.text.redact import UNREAD_PREFIX

MACHINE_LOCAL_KEYS = {
    "Config": {"ssh", "path", "given", "ssh_given", "found", "resource"},
    "ClusterSection": {"journal", "shared"},
    "NodeSection": {"port", "legacy"},
    "SuperviseSection": {"listen", "page"},
    "AlertsSection": {"webhook_secret_file"},
    "NamesSection": {"key_file"},
}
"""Keys that are left out, by the class of their section. `resource` is added apart."""


def config_digest(config: Config) -> str:
    """Return the digest of a configuration, as 16 hexadecimal digits. It stays the same when the nodes' own definitions
    have completed the configuration."""
    return hashlib.sha256(_meaning(config, secrets=False).encode()).hexdigest()[:16]


def digest_with_secrets(config: Config) -> str:
    """Return a digest that also covers the values of the secrets, so only root may read it. Returns "" if a secret
    cannot be read here."""
    meaning = _meaning(config, secrets=True)
    return "" if f'"{UNREAD_PREFIX}' in meaning else hashlib.sha256(meaning.encode()).hexdigest()[:16]


def _meaning(config: Config, *, secrets: bool) -> str:
    resources = {
        name: _explicit_resource_keys(section, config.given.get(name, frozenset()), secrets)
        for name, section in config.resource.items()
    }
    meaning = [_to_json_without_defaults(config, secrets), config.node_names, resources]
    return json.dumps(meaning, sort_keys=True, default=str)


def _explicit_resource_keys(section: ResourceSection, given: frozenset[str], secrets: bool) -> dict[str, object]:
    """The keys that the file has for a resource. The others may have come from the nodes."""
    found = {
        one.name: _to_json_without_defaults(getattr(section, one.name), secrets) if one.repr or secrets else True
        for one in fields(ResourceSection)
        if one.name in given
    }
    found["resync"] = {
        one.name: getattr(section.resync, one.name)
        for one in fields(type(section.resync))
        if f"resync.{one.name}" in given
    }
    return found


def _to_json_without_defaults(value: object, secrets: bool) -> object:
    """Convert a section to JSON values. Defaults are left out, so that a release with more keys computes the same
    digest."""
    if isinstance(value, dict):
        return {key: _to_json_without_defaults(one, secrets) for key, one in value.items()}
    if isinstance(value, tuple | list):
        return [_to_json_without_defaults(one, secrets) for one in value]
    if isinstance(value, set | frozenset):
        return sorted(map(str, value))
    kind = type(value)
    if not has(kind):
        return value
    found = {}
    for one in fields(kind):
        given = getattr(value, one.name)
        if one.name not in MACHINE_LOCAL_KEYS.get(kind.__name__, ()) and given != _field_default_value(one.default):
            found[one.name] = _to_json_without_defaults(given, secrets) if one.repr or secrets else True
    return {key: one for key, one in found.items() if one != {}}


def _field_default_value(default: object) -> object:
    # attrs declares Factory as a function for type checkers, but it is a class
    if isinstance(default, Factory):  # type: ignore[arg-type]
        return NOTHING if default.takes_self else default.factory()  # type: ignore[attr-defined]
    return default
