"""`orchestrate demo`: starts two test nodes, in the lab or simulated, and types `plan`, `up` and `status` on them."""

from __future__ import annotations

import shlex
import signal
import time
from pathlib import Path
from typing import TYPE_CHECKING

import anyio
import click

from orchestrator.cli.common import ALWAYS_STAGES, connect_and_look_at_nodes
from orchestrator.cli.plan import plan
from orchestrator.cli.status import status
from orchestrator.config import Config, load
from orchestrator.drbd.forecasts import loss_of_serving_node
from orchestrator.errors import ConfigError, OrchestrateError, StepFailedError
from orchestrator.subjects.up_down.command import up
from orchestrator.subjects.up_down.move_command import move

if TYPE_CHECKING:
    from fixtures.lab import Lab

DISK_MIB, MEMORY_MIB = 256, 700
"""MiB of each new node's data disk: large enough to see the first copy, small enough to wait for it; and of its
memory."""
SMALL_DISK_MIB = 96
"""MiB of a node's disk for a service, so that the first copy takes seconds."""
PATIENCE_SECONDS = 180.0
WITH_SERVICE = "service.toml"
"""Beside the lab's own cluster.toml."""
PUT = (
    "head -c 1000000 /dev/urandom >/tmp/demo && smbclient -N //localhost/{share} -c 'put /tmp/demo demo' >&2 && "
    "sha256sum </tmp/demo"
)
GET = "smbclient -N //localhost/{share} -c 'get demo /tmp/demo' >&2 && sha256sum </tmp/demo"

SIMULATED = "simulated"
"""The folder of simulated nodes, in the lab's."""


class LabUnavailableError(OrchestrateError):
    """The lab or the simulated nodes cannot run here."""

    code = 4


@click.command()
@click.option(
    "--dir",
    "folder",
    envvar="ORCHESTRATE_LAB",
    default="lab",
    show_default=True,
    type=click.Path(path_type=Path),
    help="The folder for the test nodes. It is created if needed.",
)
@click.option(
    "--keep/--down",
    default=None,
    help=(
        "Keep the nodes running, or stop them. Default: a lab keeps running, simulated nodes stop. Simulated nodes "
        "that are kept stop with Ctrl-C."
    ),
)
@click.option(
    "--service", is_flag=True, help="Show a pair that looks after itself, and move its service while a client writes."
)
@click.option("--power-cut", is_flag=True, help="As --service, but cut the power of the node that serves. Needs a lab.")
@click.option("--both-serve", is_flag=True, help="At the end, cut the power of one of the two nodes that serve.")
@click.option(
    "--simulated/--lab",
    default=None,
    help="Simulated nodes, or a lab with real kernels. Default: a lab if it can run here.",
)
@click.pass_context
def demo(
    ctx: click.Context,
    folder: Path,
    keep: bool | None,
    service: bool,
    power_cut: bool,
    both_serve: bool,
    simulated: bool | None,
) -> int:
    """Show `up` on two test nodes on this machine.

    It starts two real kernels with blank disks and types `plan`, `up` and `status` on them. Then it writes a file
    through SMB on one node and reads it on the other. This needs a machine on which `orchestrate lab` works.

    With --simulated, or if no lab can run here, it shows DRBD alone on simulated nodes. That needs no root and takes
    about half a minute."""
    if (power_cut or both_serve) and simulated:
        option = "--power-cut" if power_cut else "--both-serve"
        raise click.UsageError(f"{option} needs a lab, because simulated nodes have no clients")
    if service and both_serve:
        raise click.UsageError("--service shows a pair in which one node serves, so leave --both-serve out")
    service, power_cut = not both_serve and (service or power_cut), power_cut or both_serve
    ctx.meta[ALWAYS_STAGES] = True
    if not simulated:
        why = _run_demo_in_lab(
            ctx, folder, keep is not False, insist=simulated is False, service=service, power_cut=power_cut
        )
        if why is None:
            return 0
        _print_demo_message(f"no lab can run here: {why}")
    _run_simulated_demo(ctx, folder / SIMULATED, keep is True, service=service)
    return 0


def _run_demo_in_lab(
    ctx: click.Context, folder: Path, keep: bool, *, insist: bool, service: bool, power_cut: bool
) -> str | None:
    """Run the demo on the lab's real kernels. Returns why there is no lab; with `insist`, that is raised as an
    error."""
    from fixtures.lab import Lab, LabError, LabSpec

    lab = Lab(folder)
    try:
        try:
            if power_cut:
                _require_power_switches()
            _print_demo_message("starting a lab: two nodes, each with its own Linux kernel and a blank disk")
            new = LabSpec(
                disk=SMALL_DISK_MIB if service else DISK_MIB, memory=MEMORY_MIB, flavour="full", ctdb=not service
            )
            lab.up(None if lab.layout.state.exists() else new)
        except LabError as error:
            made = lab.layout.state.exists()
            if made and not keep:
                lab.down()
            if insist or made:
                raise
            return str(error)
        try:
            if service:
                _disturb_service_while_writing(ctx, lab, power_cut=power_cut)
            else:
                _run_plan_up_status(ctx, lab.config_path)
                _check_smb_round_trip(lab)
                if power_cut:
                    _cut_power_where_both_serve(lab)
        except OrchestrateError:
            if keep:
                _print_demo_message(
                    f"to start from blank disks again: `{_lab_command_prefix(folder)} down`, then the demo"
                )
            raise
        finally:
            if not keep:
                lab.down()
    except LabError as error:
        raise LabUnavailableError(
            f"the lab cannot run: {error}\n  Without a lab: `orchestrate demo --simulated`"
        ) from error
    if keep:
        _print_commands_to_try(lab, folder, service=service)
    return None


def _require_power_switches() -> None:
    """Raise LabError if the lab has no power switches, because no node takes over unless it can switch its peer off."""
    from fixtures.lab import LabError, bmc

    if not bmc.available():
        raise LabError(
            "a power cut needs the lab's power switches, and their package pyghmi is not installed. "
            "Type `pipx inject drbd-orchestrate pyghmi`, or `pip install pyghmi` in a virtual environment"
        )


def _run_simulated_demo(ctx: click.Context, folder: Path, keep: bool, *, service: bool) -> None:
    """Run the demo on simulated nodes. They run in another process, which ends with this one."""
    from fixtures.sim.stage import DEMO, DEMO_OF_A_SERVICE, staged

    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ConfigError(
            f"{folder} cannot be created: {error.strerror}\n"
            "  To use another folder: orchestrate demo --simulated --dir FOLDER"
        ) from error
    _print_demo_message(
        "THE NODES ARE SIMULATED: another process models two machines with DRBD. No kernel is involved."
    )
    if not service:
        _print_demo_message("This demo shows DRBD only. The cluster, GFS2 and Samba run in the lab.")
    _print_demo_message("SSH is real, and so are the commands, scripts, rules and the journal.")
    try:
        with staged(folder.absolute(), DEMO_OF_A_SERVICE if service else DEMO) as (config,):
            _run_plan_up_status(ctx, config)
            if service:
                _run_move_command(ctx, config)
            _print_demo_message("That ran on simulated nodes. For real kernels: `orchestrate explain lab`")
            if keep:
                _wait_for_ctrl_c(folder / config.name)
    except OSError as error:
        raise LabUnavailableError(f"the demo cannot run: {error}") from error
    _print_demo_message(
        "The nodes are stopped. To see what was done, and why: `orchestrate -c "
        f"{shlex.quote(str(folder / config.name))} journal`"
    )


def _wait_for_ctrl_c(config: Path) -> None:
    """Wait for Ctrl-C."""
    words = f"orchestrate -c {shlex.quote(str(config))}"
    _print_demo_message(
        f"The nodes run until you press Ctrl-C. In another terminal: `{words} status`, `{words} up`, `{words} down`"
    )
    try:
        while True:
            signal.pause()
    except KeyboardInterrupt:
        return


def _run_plan_up_status(ctx: click.Context, config: Path) -> None:
    """Run `plan`, `up` and `status`, as a user would type them."""
    ctx.obj = {**ctx.obj, "config": config}
    _print_demo_message("`orchestrate plan`")
    if ctx.invoke(plan) != 0:
        _print_demo_message("`orchestrate up`")
        ctx.invoke(up)
    _print_demo_message("`orchestrate status`")
    ctx.invoke(status)


def _run_move_command(ctx: click.Context, config: Path) -> None:
    """Run `move` for the only service."""
    name = next(iter(load(config).service))
    _print_demo_message(f"`orchestrate move {name}`")
    ctx.invoke(move, service=name)


def _node_that_may_die(config: Config) -> str:
    """Wait until `status` promises a take-over, and return the node that serves. Raises StepFailedError."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        forecast = loss_of_serving_node(config, anyio.run(connect_and_look_at_nodes, config))
        if forecast is not None and not forecast.needs_person:
            return next(name for name in config.storage_nodes if name not in forecast.serving)
        if time.monotonic() > deadline or not config.supervise.on_nodes:
            raise StepFailedError(forecast.sentence if forecast else "no node serves")


def _disturb_service_while_writing(ctx: click.Context, lab: Lab, *, power_cut: bool) -> None:
    """Start a service on one node, and move it or cut its power while a client writes. Raises StepFailedError if a
    line is lost."""
    from fixtures.lab import notes

    _print_demo_message(
        "both nodes get a small program that writes down what clients send, and answers once it is on the disk"
    )
    notes.install(lab)
    config = lab.config_path.with_name(WITH_SERVICE)
    config.write_text(notes.cluster_toml(lab))
    ctx.obj = {**ctx.obj, "config": config}
    _print_demo_message("`orchestrate up`")
    ctx.invoke(up)
    _print_demo_message(f"a client writes to {notes.ADDRESS}, line after line")
    try:
        with notes.writing(lab, PATIENCE_SECONDS) as writer:
            if power_cut:
                lab.power_off(node := _node_that_may_die(load(config)))
                _print_demo_message(f"{node} loses its power. Nothing is typed, and the client keeps trying")
            else:
                _run_move_command(ctx, config)
    except TimeoutError as error:
        raise StepFailedError(str(error)) from error
    written = next(
        done.stdout.split()
        for name in filter(lab.is_on, lab.names())
        if (done := lab.run(name, f"cat {notes.WHERE}/notes")).returncode == 0
    )
    lost = writer.answered.keys() - set(map(int, written))
    if lost:
        raise StepFailedError(f"{len(lost)} lines that were promised to the client are not in the file")
    _print_demo_message(
        f"the client waited for {writer.longest:.1f} s at most, and wrote on. All {len(writer.answered)} lines that it was promised "
        "are in the file"
    )


def _cut_power_where_both_serve(lab: Lab) -> None:
    """Raises StepFailedError if the client is not served afterwards, or a file is lost."""
    from fixtures.lab.smb_power_cut import PowerCutError, save_through_power_cut

    config = load(lab.config_path)
    try:
        save_through_power_cut(lab, next(iter(config.share), ""), config.samba_addresses, _print_demo_message)
    except PowerCutError as error:
        raise StepFailedError(str(error)) from error


def _check_smb_round_trip(lab: Lab) -> None:
    """Write a file on one node and read it on the other. Raises StepFailedError if that fails or the file has
    changed."""
    share = next(iter(load(lab.config_path).share), None)
    if share is None:
        _print_demo_message(
            "This lab has DRBD only, so no files are served. A lab that the demo creates serves a share."
        )
        return
    first, second = lab.names()[:2]
    sums = []
    for node, script, what in ((first, PUT, "written through"), (second, GET, "read through")):
        done = lab.run(node, script.format(share=share))
        if done.returncode:
            raise StepFailedError(
                f"{node}: smbclient ended with {done.returncode}: {done.stderr.strip() or done.stdout.strip()}"
            )
        sums.append(done.stdout.split()[0])
        _print_demo_message(f"a file of 1000000 bytes was {what} SMB on {node}: sha256 {sums[-1]}")
    if sums[0] != sums[1]:
        raise StepFailedError(f"the file that was written on {first} has other contents on {second}")


def _print_commands_to_try(lab: Lab, folder: Path, *, service: bool) -> None:
    config = f"orchestrate -c {shlex.quote(str(folder / (WITH_SERVICE if service else lab.config_path.name)))}"
    first, second = sorted(lab.names()[:2], key=lambda name: not lab.is_on(name))
    steps: tuple[tuple[str, str], ...] = (
        (f"{config} up", "changes nothing, because everything runs"),
        (f"{config} journal", "what was done, and why"),
        (f"{_lab_command_prefix(folder)} ssh {first} ls -l /srv/share0", "look at a node yourself"),
        (f"{_lab_command_prefix(folder)} power-off {second}", f"then `status`, `power-on {second}`, `up`"),
        (
            f"{_lab_command_prefix(folder)} cut {second}",
            f"pull a cable: one node is fenced, the other serves; then `heal`, `power-on {second}`, `up`",
        ),
        (f"{_lab_command_prefix(folder)} down", "delete the nodes and their disks"),
    )
    if not lab.is_on(second):
        steps = (
            (f"{config} status", "what is served, and what to do"),
            (f"{_lab_command_prefix(folder)} power-on {second}", "it boots"),
            (f"{config} up", "it catches up, and serves again"),
            *steps[1:3],
            steps[-1],
        )
    if service:
        by_itself = load(lab.config_path.with_name(WITH_SERVICE)).supervise.on_nodes
        steps = (
            (
                f"{_lab_command_prefix(folder)} power-off {second}",
                f"pull its plug: {first} takes over" if by_itself else f"then `fence-ack {second}`, `up --degraded`",
            ),
            (f"{config} status", "where it runs now"),
            (f"{_lab_command_prefix(folder)} power-on {second}", "it rejoins" if by_itself else "then `up`"),
            (f"{config} move notes", "to the other node"),
            (f"{config} history", "what has happened"),
            steps[-1],
        )[0 if lab.is_on(second) else 1 :]
    _print_demo_message("try next (after `make demo`, the commands are in .venv/bin)")
    for command, what in steps:
        click.echo(f"  {command:<48}  {what}", err=True)


def _lab_command_prefix(folder: Path) -> str:
    return "orchestrate lab" + ("" if folder == Path("lab") else f" --dir {shlex.quote(str(folder))}")


def _print_demo_message(text: str) -> None:
    click.echo(f"demo: {text}", err=True)
