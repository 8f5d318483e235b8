"""orchestrate-fence with the files that cluster.toml gives it: several agents, their time limits, and a node that still
answers."""

from __future__ import annotations

from pathlib import Path

import pytest

from orchestrator.config import load
from orchestrator.config.load import parse_config_leniently
from orchestrator.errors import ConfigError
from orchestrator.subjects.fencing.files import FENCE_FOLDER, addresses_unique_to_node, render_fence_files
from tests.fencing.fence_script_support import VICTIM, fence

__all__ = ["fence"]

PAIR = """
[cluster]
name = "pair"
[node.nas01]
address = "192.0.2.1"
[node.nas01.fence]
agent = "fence_plug"
[node.nas02]
address = "192.0.2.2"
replication_address = "198.51.100.2"
[resource.r0]
disk = "/dev/sdb"
[service.web]
resource = "r0"
mount = "/srv/web"
[node.nas02.fence]
"""
BMC = 'agent = "fence_plug"\noptions = {plug = "bmc"}\n'
STRIPS = "".join(
    f'[node.nas02.fence.device.{name}]\nagent = "fence_plug"\nlevel = 2\noptions = {{plug = "{name}"}}\n'
    for name in ("left", "right")
)
PLUG = """#!/bin/sh
while IFS='=' read -r key value; do case $key in plug) plug=$value ;; action) action=$value ;; esac; done
[ $action != metadata ] || { printf '\\t<parameter name="power_timeout">\\n\\t\\t<content type="second" default="150"  />\\n'; exit; }
echo "$plug $action" >>"$0.calls"
[ ! -e "$0.$plug.dead" ] || { echo "Connection timed out"; exit 1; }
case $action in
off) : >"$0.$plug.off" ;;
on) rm -f "$0.$plug.off" ;;
status) [ ! -e "$0.$plug.off" ] || { echo "Status: OFF"; exit 2; } ;;
esac
"""


def written(folder: Path, section: str) -> Path:
    path = folder / "cluster.toml"
    path.write_text(PAIR + section)
    return path


def install(fence, section, answers="false"):
    """The files of that [node.nas02.fence]. `answers`: a command that tells whether the node answers a ping."""
    for file in render_fence_files(load(written(fence.root, section)))[1:]:
        (fence.home / file.path.removeprefix(FENCE_FOLDER)).write_text(file.text)
    fence.program("ping", f"#!/bin/sh\n: >{fence.root}/pinged\n{answers}\n")
    fence.program("sleep", "#!/bin/sh\nexec /bin/sleep 0.01\n")
    waits = (
        f"[ $action != off ] || until [ -e {fence.run}/answered.{VICTIM} ]; do /bin/sleep 0.01; done\n"
        if answers != "false"
        else ""
    )
    # a real agent is slower than a ping
    return fence.program("fence_plug", PLUG.replace('echo "$plug', waits + 'echo "$plug'))


def run(fence, *words):
    process = fence.start(*words, VICTIM)
    return process.wait(60), process.stdout.read(), (fence.run / f"off.{VICTIM}").exists()


def calls(agent):
    return Path(f"{agent}.calls").read_text().splitlines()


@pytest.mark.parametrize(
    ("dead", "called", "off"),
    [
        ((), ["bmc off"], True),
        (("bmc",), ["bmc off", "left off", "right off"], True),
        (("bmc", "right"), ["bmc off", "left off", "right off"], False),
        (("bmc", "left"), ["bmc off", "left off"], False),
    ],
)
def test_the_bmc_or_else_both_power_strips(fence, dead, called, off):
    agent = install(fence, BMC + STRIPS)
    for plug in dead:
        Path(f"{agent}.{plug}.dead").touch()
    code, said, recorded = run(fence, "--node")
    assert (code == 0, recorded, calls(agent)) == (off, off, called)
    assert off or f"fence_plug off failed: Connection timed out; fence_plug ({dead[1]}) off failed" in said


@pytest.mark.parametrize(("action", "how"), [("reboot", "--node"), ("reboot", "--cycle"), ("off", "--cycle")])
def test_both_power_supplies_are_off_before_one_is_on_again(fence, action, how):
    agent = install(fence, f'action = "{action}"\n{STRIPS}')
    assert run(fence, how)[0] == 0
    assert calls(agent) == ["left off", "right off", "left on", "right on"]


@pytest.mark.parametrize("how", ["--node", "--ack"])
def test_a_node_that_answers_is_not_recorded_as_off(fence, how):
    install(fence, BMC, answers="true")
    code, said, recorded = run(fence, how)
    assert (code, recorded) == (1, False)
    assert f"{VICTIM} still answers at 198.51.100.2" in said


def test_the_lock_manager_is_not_told_that_a_node_is_off_which_answers_on_its_other_network(fence):
    install(fence, BMC, answers='case "$*" in *192.0.2.2) ;; *) exit 1 ;; esac')
    assert fence.dlm().wait(60) == 1
    assert "still answers at 192.0.2.2" in (fence.run / f"failed.{VICTIM}").read_text()


def test_the_next_level_is_tried_if_the_first_switched_something_else(fence):
    agent = install(fence, BMC + STRIPS, answers=f"[ ! -e {fence.root}/bin/fence_plug.right.off ]")
    assert run(fence, "--node") == (0, "", True)
    assert calls(agent) == ["bmc off", "left off", "right off"]


@pytest.mark.parametrize(("off", "code"), [((), 0), (("left",), 0), (("left", "right"), 3), (("bmc",), 3)])
def test_a_node_is_off_if_a_whole_level_says_so(fence, off, code):
    agent = install(fence, BMC + STRIPS)
    for plug in off:
        Path(f"{agent}.{plug}.off").touch()
    found, said, _ = run(fence, "--status")
    assert (found, said.count("says OFF"), said.count("says ON")) == (code, len(off), 3 - len(off))


@pytest.mark.parametrize(
    ("section", "seconds"),
    [
        (BMC, "168"),
        (f"{BMC}timeout = 250\n", "250"),
        (f'{BMC}action = "reboot"\n', "300"),
        ('agent = "fence_plug"\noptions = {plug = "bmc", power_timeout = "40", delay = "7"}\n', "65"),
    ],
)
def test_the_time_limit_is_the_agent_s_own_unless_one_is_written(fence, section, seconds):
    install(fence, section)
    fence.program("timeout", '#!/bin/sh\n[ "$1 $2" != "-k 5" ] || exit 124\nexec /usr/bin/timeout "$@"\n')
    assert f"failed: no answer within {seconds} s" in run(fence, "--node")[1]
    assert load(fence.root / "cluster.toml").fence_timeout_seconds(VICTIM) > int(seconds)


@pytest.mark.parametrize(
    ("section", "why"),
    [
        ('agent = "fence_sbd"', "cuts no power"),
        ('agent = "fence_scsi"', "node's own disks"),
        ('agent = "fence_heuristics_ping"', "cuts no power"),
        (
            'agent = "fence_ipmilan"\naction = "reboot"\noptions = {method = "Cycle"}',
            "before the power is gone",
        ),
        ('agent = "fence_ipmilan"\noptions = {method = "cycle"}', "before the power is gone"),
        ('agent = "fence_virsh"\noptions = {pcmk_host_map = "nas02:vm2"}', 'plug = "..."'),
    ],
)
def test_an_agent_that_may_not_cut_the_power_is_refused(tmp_path, section, why):
    (mistake,) = parse_config_leniently(written(tmp_path, section)).mistakes
    assert why in mistake.what


@pytest.mark.parametrize(
    ("section", "why"),
    [
        (BMC + STRIPS.replace("fence_plug", "fence_mpath"), "cuts no power"),
        (STRIPS.replace("level = 2", "level = 0"), "level: 1 to 9"),
        (f"timeout = 30\n{STRIPS}", "need an agent"),
        (STRIPS.replace(".left", '."a b"'), "a name of"),
    ],
)
def test_a_wrong_device_is_a_mistake(tmp_path, section, why):
    with pytest.raises(ConfigError, match=why):
        load(written(tmp_path, section))


@pytest.mark.parametrize(
    "line", ['address = "192.0.2.2:2222"', 'address = "127.0.0.1"', 'address = "nas02.example.com"']
)
def test_an_address_at_which_another_machine_may_answer_is_not_tested(tmp_path, line):
    path = written(tmp_path, BMC)
    path.write_text(path.read_text().replace('address = "192.0.2.2"', line))
    assert addresses_unique_to_node(load(path), VICTIM) == ("198.51.100.2",)


def test_a_secret_that_looks_like_a_variable_is_noted_and_not_shown(tmp_path):
    (note,) = parse_config_leniently(
        written(tmp_path, 'agent = "fence_plug"\noptions = {password = "${IPMI_PASSWORD}", ip = "pa$$word"}')
    ).notes
    assert note.key == "node.nas02.fence.options.password"
    assert "IPMI" not in str(note)


def test_a_key_for_a_file_is_not_taken_for_the_secret_itself(tmp_path):
    path = written(tmp_path, BMC)
    path.write_text(path.read_text().replace("[service", 'shared_secret_file = "/etc/secret"\n[service'))
    with pytest.raises(ConfigError, match=r'write shared_secret = \{file = "..."\}'):
        load(path)


@pytest.mark.parametrize(("kind", "count"), [("node", 5000), ("resource", 1001)])
def test_too_many_sections_are_the_only_mistake_that_is_named(tmp_path, kind, count):
    with pytest.raises(ConfigError, match=rf"^[^\n]*at most \d+ \[{kind}.NAME\] were expected[^\n]*$"):
        load(written(tmp_path, BMC + "".join(f"[{kind}.n{number}]\n" for number in range(count))))


@pytest.mark.parametrize(("line", "noted"), [("", True), ("primaries = 1\n", False)])
def test_what_plan_would_refuse_is_noted(tmp_path, line, noted):
    path = written(tmp_path, BMC)
    path.write_text(path.read_text().replace('[service.web]\nresource = "r0"\nmount = "/srv/web"\n', line))
    assert ["dual-primary-gate" in one.what for one in parse_config_leniently(path).notes] == [True] * noted
