"""How the layers of this subject are read, started and stopped."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import Call, ExpectedStack, LayerDriver, LayerStep, Profile, Subject
from orchestrator.layers.node_file import NodeFile, files_as_shell_arguments, record_of_files, record_path
from orchestrator.layers.state_reader_helpers import DOWN, UP
from orchestrator.subjects.setup.parse import read_config_files, written_files
from orchestrator.subjects.shares.layers import tidy_stock_prefix
from orchestrator.subjects.shares.section import SHARES_GROUP
from orchestrator.subjects.shares.shares_gid import SHARES_GID
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.facts import LayerFact
from states.model.profiles import FILE_SERVER_ROWS, SETTINGS_LAYER


def file_servers(modern: Profile) -> Profile:
    """The subjects that have a layer of the file server."""
    layers = {"samba", *(row.name for row in FILE_SERVER_ROWS)}
    return Profile("file servers", tuple(one for one in modern.subjects if layers & set(one.layers)))


def file_server_of_service(servers: Profile) -> Subject:
    """What these subjects are beside a service: their files, their programs, and their rows of FILE_SERVER_ROWS."""

    def read(name: str, sections: OutputSections, expected: ExpectedStack) -> LayerFact:
        fact = read_config_files(name, sections, evolve(expected, files=servers.files(expected.config, expected.node)))
        lacks = (sections.get("samba-lacks") or "").splitlines()
        return LayerFact(name, DOWN, f"missing: {', '.join(lacks)}") if fact.state is UP and lacks else fact

    def write(to: LayerStep) -> Call:
        files = servers.files(to.config, to.step.node)
        record = record_of_files(SETTINGS_LAYER.name, written_files(to.config, files))
        return write_settings_argv(to.config, (*files, record))

    def look_calls(expected: ExpectedStack) -> Iterator[Call]:
        config = expected.config
        if SETTINGS_LAYER.name not in expected.layers:
            return
        yield (
            "look_files",
            *(file.path for file in servers.files(config, expected.node)),
            record_path(SETTINGS_LAYER.name),
        )
        yield "look_stack", " ".join(expected.programs), " ".join(expected.services)
        if config.samba_service:
            yield "look_samba_settings", config.samba.smb_conf, SHARES_GROUP, str(SHARES_GID)
        yield from (call for one in servers.subjects for call in one.look_calls(expected))

    def boot_links(expected: ExpectedStack) -> Iterator[str]:
        for one in servers.subjects if SETTINGS_LAYER.name in expected.layers else ():
            yield from one.boot_links(expected)

    settings = LayerDriver(
        read,
        write,
        scripts=("subjects/shares/group.sh", "subjects/shares/smb_conf.sh", "subjects/settings/act.sh"),
    )
    return Subject(
        layers={SETTINGS_LAYER.name: settings, **{row.name: servers.drivers[row.name] for row in FILE_SERVER_ROWS}},
        look_script=read_scripts("subjects/settings/look.sh"),
        look_calls=look_calls,
        programs=servers.programs,
        boot_links=boot_links,
    )


def write_settings_argv(config: Config, files: tuple[NodeFile, ...]) -> Call:
    """The call that gives a node these files."""
    if not config.samba_service:
        return "write_files", *files_as_shell_arguments(files)
    heads = "\n".join(f"[{name}]" for name in config.share)
    has_winbind = not {"winbind", "winbind.service"}.isdisjoint(config.service[config.samba_service].units)
    own = (config.samba.smb_conf, SHARES_GROUP, str(SHARES_GID), heads, "yes" if has_winbind else "no")
    return *tidy_stock_prefix(config), "write_samba_settings", *own, *files_as_shell_arguments(files)
