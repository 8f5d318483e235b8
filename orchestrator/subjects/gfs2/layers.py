"""LVM and GFS2 as layers, and LVM's configuration."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from orchestrator.config import Config
from orchestrator.layers.layer_driver_types import LayerDriver, Subject, call, systemd_wants_symlink_patterns
from orchestrator.layers.node_file import LVM_CONF, NO_DEVICES_FILE, NodeFile
from orchestrator.layers.state_reader_helpers import debian_unit_of, make_systemd_layer_driver
from orchestrator.subjects.gfs2 import parse, steps
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE, brace_block, join_nonempty_lines
from orchestrator.text.read_shell_scripts import read_scripts
from states.health.boot_order import lvm_reject_pattern

WHY_HIDDEN = """\
# The disks below DRBD are DRBD's: who activates a volume on one of them changes data behind its back. No "a" pattern
# may follow: a disk with one name that is accepted is accepted, and each has several (lvm.conf(5), filter)."""
WHY_NO_DEVICES_FILE = "# With a devices file LVM ignores every filter (lvmdevices(8))."


def render_lvm_conf(config: Config, node: str) -> str:
    """Switches LVM's lock daemon on, and hides DRBD's disks from LVM."""
    hidden = ", ".join(lvm_reject_pattern(disk) for disk in config.backing_disks_on_node(node))
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        brace_block("global", "use_lvmlockd = 1"),
        brace_block("devices", WHY_HIDDEN, f"global_filter = [ {hidden} ]", WHY_NO_DEVICES_FILE, NO_DEVICES_FILE),
    )


def lvm_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node."""
    if node in config.storage_nodes:
        yield NodeFile(LVM_CONF, render_lvm_conf(config, node))


def gfs2_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs that one node needs."""
    return ("lvmlockd", "vgs", "mkfs.gfs2") if node in config.storage_nodes else ()


def _make_volume_layer_driver(kind: str) -> LayerDriver:
    step = partial(steps.volume_step_argv, kind)
    scripts = ("subjects/gfs2/write_cache.sh",) if kind == "mount" else ()
    return LayerDriver(parse.volume_layer_fact, step, step, scripts=scripts)


SUBJECT = Subject(
    layers={
        "lvmlockd": make_systemd_layer_driver(
            debian_unit_of("lvmlockd"), call("start_lvmlockd"), call("stop_lvmlockd")
        ),
        **{kind: _make_volume_layer_driver(kind) for kind in (*parse.VOLUME_READERS, "disks")},
    },
    look_script=read_scripts("subjects/gfs2/look.sh"),
    act_script=read_scripts("subjects/gfs2/act.sh"),
    look_calls=steps.volume_probe_argvs,
    files=lvm_files,
    programs=gfs2_programs,
    boot_links=lambda _: systemd_wants_symlink_patterns("lvmlocks.service"),
)
