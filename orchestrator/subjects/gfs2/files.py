"""Writes LVM's configuration from cluster.toml."""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.layers.node_file import LVM_CONF, NO_DEVICES_FILE, NodeFile
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE, brace_block, join_nonempty_lines
from states.health.boot_order import lvm_reject_pattern

WHY_HIDDEN = """\
# The disks below DRBD are DRBD's: who activates a volume on one of them changes data behind its back. No "a" pattern
# may follow: a disk with one name that is accepted is accepted, and each has several (lvm.conf(5), filter)."""
WHY_NO_DEVICES_FILE = "# With a devices file LVM ignores every filter (lvmdevices(8))."


def render_lvm_conf(config: Config, node: str, *, devices_file: bool = False) -> str:
    """Switches LVM's lock daemon on, and hides DRBD's disks from LVM. `devices_file`: leave LVM's devices file in
    use, as earlier releases did."""
    hidden = ", ".join(lvm_reject_pattern(disk) for disk in config.backing_disks_on_node(node))
    unlisted = () if devices_file else (WHY_NO_DEVICES_FILE, NO_DEVICES_FILE)
    return join_nonempty_lines(
        f"# {GENERATED_FILE_NOTICE}",
        brace_block("global", "use_lvmlockd = 1"),
        brace_block("devices", WHY_HIDDEN, f"global_filter = [ {hidden} ]", *unlisted),
    )


def lvm_files(config: Config, node: str) -> Iterator[NodeFile]:
    """The files of one node."""
    if node in config.storage_nodes:
        earlier = render_lvm_conf(config, node, devices_file=True)
        yield NodeFile(LVM_CONF, render_lvm_conf(config, node), earlier=(earlier,))


def gfs2_programs(config: Config, node: str) -> tuple[str, ...]:
    """The programs that one node needs."""
    return ("lvmlockd", "vgs", "mkfs.gfs2") if node in config.storage_nodes else ()
