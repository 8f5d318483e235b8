"""Who else manages a resource, as the node's own files say it; the script runs in the simulator's shell."""

from __future__ import annotations

import anyio
import pytest
from attrs import evolve

from fixtures.sim.machine import Machine
from fixtures.situations import HERE, NAMES, WANTED, load, pair
from orchestrator.node.look import SCRIPT
from orchestrator.node.other_managers import ConfiguredResource, find_other_cluster_managers
from orchestrator.text.output_sections import OutputSections
from states.health.boot_facts import BootFacts, BootUnit
from states.health.cluster_findings import collect_findings, exit_code_for_findings
from states.model.facts import ClusterFacts, OtherManagerFact
from states.model.goal import Goal, Refused, RunLedger
from states.model.problem import Severity
from states.model.state_enums import Direction
from states.planning.decide import decide
from states.planning.plan import build_plan
from tests.support.captures import captured

R0 = ConfiguredResource("r0", 1, "/dev/sdb1")
CIB, CIB_PATH = captured("managers/pacemaker-2.1.5-cib.xml"), "/var/lib/pacemaker/cib/cib.xml"
TOML, TOML_PATH = captured("managers/drbd-reactor.toml"), "/etc/drbd-reactor.d/share.toml"
PACEMAKER, REACTOR = OtherManagerFact("Pacemaker", "r0", "drbd_r0"), OtherManagerFact("drbd-reactor", "r0", "share")
UNSURE = evolve(PACEMAKER, called="", sure=False)
PAUSED = CIB.replace('"maintenance-mode" value="false"', '"maintenance-mode" value="true"')
SET = '<nvpair id="x" name="maintenance" value="true"/>'
CLONE, MOUNT = '<nvpair id="ms_drbd_r0-meta-clone-max"', '<nvpair id="fs_data-instance_attributes-device"'
USER = '<primitive id="first"><nvpair id="x" name="device" value="/dev/drbd1"/></primitive>'
DRBD = '<nvpair id="drbd_r0-instance_attributes-drbd_resource" name="drbd_resource" value="r0"/>'
BY_UUID = (
    '<primitive id="fs" class="ocf" type="Filesystem"><nvpair id="x" name="device" value="UUID=3f2a"/></primitive>'
)
MODE = '<nvpair id="cib-bootstrap-options-maintenance-mode"'
AT_NIGHT = '<rule id="night" score="0"><date_expression id="d" operation="lt" end="2020-01-01"/></rule>'
KEEPALIVED = OtherManagerFact("keepalived", "r0")
VRRP, HARESOURCES = "/etc/keepalived/keepalived.conf", "/etc/ha.d/haresources"


def notifying(script):
    return {VRRP: 'vrrp_instance v {\n notify_master "/opt/up.sh master"\n}\n', "/opt/up.sh": f"#!/bin/sh\n{script}\n"}


async def seen_by(
    unit: str, files: dict[str, str], ours: ConfiguredResource, runs: bool = True
) -> tuple[OtherManagerFact, ...]:
    machine = Machine("nas01")
    for path, text in files.items():
        machine.files.makedirs(path.rpartition("/")[0])
        machine.files.write(path, text)
    if runs:
        machine.files.live[f"/sys/fs/cgroup/system.slice/{unit}.service/cgroup.procs"] = lambda: "400\n"
    else:
        machine.files.symlink(
            f"/lib/systemd/system/{unit}.service", f"/etc/systemd/system/multi-user.target.wants/{unit}.service"
        )
    finished = await machine.run(("sh", "-c", f"{SCRIPT}\nlook_managers"))
    assert (finished.stderr, machine.unknown) == ("", [])
    return find_other_cluster_managers(OutputSections.parse(finished.stdout), (ours,))


@pytest.mark.parametrize(
    ("unit", "files", "found"),
    [
        ("pacemaker", {CIB_PATH: CIB}, PACEMAKER),
        ("pacemaker", {CIB_PATH: CIB.replace("\n", "")}, PACEMAKER),
        ("pacemaker", {CIB_PATH: CIB.replace(DRBD, "<nvpair value='r0' name='drbd_resource' id='x'/>")}, PACEMAKER),
        ("pacemaker", {CIB_PATH: BY_UUID}, UNSURE),
        (
            "pacemaker",
            {CIB_PATH: BY_UUID.replace("UUID=3f2a", "/dev/drbd/by-disk/sdb1")},
            evolve(PACEMAKER, called="fs"),
        ),
        ("pacemaker", {CIB_PATH: BY_UUID.replace("UUID=3f2a", "/dev/drbd7")}, None),
        ("pacemaker", {CIB_PATH: PAUSED.replace(MODE, AT_NIGHT + MODE)}, PACEMAKER),
        ("pacemaker", {CIB_PATH: PAUSED}, evolve(PACEMAKER, paused=True)),
        ("pacemaker", {CIB_PATH: CIB.replace(CLONE, SET + CLONE)}, evolve(PACEMAKER, paused=True)),
        ("pacemaker", {CIB_PATH: CIB.replace(DRBD, DRBD + SET)}, evolve(PACEMAKER, paused=True)),
        ("pacemaker", {CIB_PATH: CIB.replace(MOUNT, SET + MOUNT)}, PACEMAKER),  # the file system's
        ("pacemaker", {CIB_PATH: CIB.replace("<nodes/>", f"<nodes><node id='1'>{SET}</node></nodes>")}, PACEMAKER),
        ("pacemaker", {CIB_PATH: CIB.replace("<master", f"{USER}<master")}, PACEMAKER),
        ("pacemaker", {CIB_PATH: CIB, "/var/lib/orchestrate/paused/r0": "drbd_r0"}, evolve(PACEMAKER, ours=True)),
        ("pacemaker", {CIB_PATH: CIB, "/var/lib/orchestrate/paused/r1": "drbd_r1"}, PACEMAKER),
        (
            "pacemaker",
            {CIB_PATH: CIB.replace('value="r0"', 'value="r1"')},
            evolve(PACEMAKER, called="fs_data"),
        ),  # it mounts /dev/drbd1
        ("pacemaker", {CIB_PATH: CIB.replace('value="r0"', 'value="r1"').replace("/dev/drbd1", "/dev/drbd10")}, None),
        ("pacemaker", {CIB_PATH: '<primitive id="all" class="systemd" type="drbd"/>'}, evolve(PACEMAKER, called="all")),
        ("pacemaker", {CIB_PATH: '<primitive id="web" class="systemd" type="nginx"/>'}, None),
        ("pacemaker", {}, UNSURE),
        ("pacemaker_remote", {}, UNSURE),
        ("drbd-reactor", {TOML_PATH: TOML}, REACTOR),
        ("drbd-reactor", {TOML_PATH: '[[promoter]]\nresources."r0" = { start = [] }'}, REACTOR),
        ("drbd-reactor", {TOML_PATH: "[[prometheus]]\nenums = true"}, None),
        ("drbd-reactor", {TOML_PATH: TOML.replace("r0", "r1")}, None),
        ("drbd-reactor", {TOML_PATH + ".disabled": TOML}, None),
        ("drbd-reactor", {TOML_PATH: "[[promoter"}, evolve(REACTOR, called="", sure=False)),
        ("drbd-reactor", {"/etc/drbd-reactor.toml": 'snippets = "/srv/conf"', "/srv/conf/share.toml": TOML}, REACTOR),
        ("linstor-satellite", {"/var/lib/linstor.d/r0.res": "resource r0 {}"}, OtherManagerFact("LINSTOR", "r0", "r0")),
        ("linstor-satellite", {"/var/lib/linstor.d/r01.res": ""}, None),
        ("linstor-satellite", {}, OtherManagerFact("LINSTOR", "r0", sure=False)),
        ("keepalived", notifying("drbdadm primary r0 && mount /dev/drbd1 /srv"), KEEPALIVED),
        ("keepalived", notifying('if ! /sbin/drbdadm -- --force primary "all"; then exit; fi'), KEEPALIVED),
        ("keepalived", notifying("mount -o noatime /dev/drbd/by-res/r0/0 /srv"), KEEPALIVED),
        ("keepalived", notifying("$DRBDADM primary $RES"), evolve(KEEPALIVED, sure=False)),
        ("keepalived", {VRRP: 'notify_master "/sbin/drbdadm primary r0"'}, KEEPALIVED),
        ("keepalived", {VRRP: '  ! notify_master "/sbin/drbdadm primary r0"'}, None),
        ("keepalived", notifying("drbdadm primary r01; mount /dev/drbd10 /srv"), None),
        ("keepalived", notifying("# drbdadm primary r0\ndrbdadm role r0 | grep -i primary"), None),
        ("keepalived", notifying('[ "$(drbdadm role r0)" = primary ]'), None),
        ("keepalived", {VRRP: "", "/etc/keepalived/unused.sh": "drbdadm primary r0"}, None),
        ("heartbeat", {HARESOURCES: "nas01 192.0.2.5 drbddisk::r0\tsmbd"}, OtherManagerFact("Heartbeat", "r0")),
        ("heartbeat", {HARESOURCES: "nas01 Filesystem::/dev/drbd1::/srv"}, OtherManagerFact("Heartbeat", "r0")),
        ("heartbeat", {HARESOURCES: "#nas01 drbddisk::r0\nnas01 drbddisk::r1"}, None),
        ("heartbeat", {}, None),
        ("ganeti-noded", {}, None),
        ("pve-cluster", {"/etc/pve/storage.cfg": "dir: local\n\tpath /var/lib/vz\n"}, None),
        ("pve-cluster", {"/etc/pve/storage.cfg": "drbd: linstor\n\tcontent images\n"}, None),
    ],
)
def test_a_program_that_runs_and_what_it_has(unit: str, files: dict[str, str], found: OtherManagerFact | None) -> None:
    assert anyio.run(seen_by, unit, files, R0) == (() if found is None else (found,))


@pytest.mark.parametrize(
    ("unit", "ours", "files", "program"),
    [
        ("ganeti-noded", ConfiguredResource("resource3", 3, "/dev/xenvg/x"), {}, "Ganeti"),
        (
            "ganeti-noded",
            ConfiguredResource("web", 3, "/dev/xenvg/0b1ccd4e-6a0f-4d6e-a9fd-2f1e8ba8e8f1.disk0_data"),
            {},
            "Ganeti",
        ),
        (
            "pve-cluster",
            ConfiguredResource("vm-100-disk-1", 3, "/dev/x"),
            {"/etc/pve/storage.cfg": "drbd: linstor\n"},
            "Proxmox",
        ),
        (
            "pve-cluster",
            ConfiguredResource("pm-0a1b2c3d", 3, "/dev/x"),
            {"/etc/pve/storage.cfg": "dir: a\ndrbd: linstor\n"},
            "Proxmox",
        ),
    ],
)
def test_names_that_only_their_program_gives(
    unit: str, ours: ConfiguredResource, files: dict[str, str], program: str
) -> None:
    assert [fact.program for fact in anyio.run(seen_by, unit, files, ours)] == [program]


@pytest.mark.parametrize(("files", "found"), [({CIB_PATH: CIB}, (evolve(PACEMAKER, runs=False),)), ({}, ())])
def test_a_program_that_only_the_next_boot_starts(files: dict[str, str], found: tuple[OtherManagerFact, ...]) -> None:
    """It counts where it is known to have the resource; else it is no obstacle before it runs."""
    assert anyio.run(seen_by, "pacemaker", files, R0, False) == found


def test_check_says_who_is_in_charge_and_finds_nothing_wrong_with_it() -> None:
    wanted = evolve(WANTED, primaries=1, accept_no_fencing=False)
    facts = ClusterFacts(tuple(evolve(node, managers=(PACEMAKER,)) for node in pair().nodes))
    boots = tuple(
        BootFacts(name, read=True, init="systemd", units=(BootUnit("drbd.service", "pacemaker.service"),))
        for name in NAMES
    )
    found = collect_findings(Goal(Direction.UP, (wanted,)), facts, boots)
    assert [(one.severity, one.where) for one in found] == [(Severity.NOTICE, "r0")]
    assert (
        "Pacemaker is in charge" in found[0].what,
        "crm_mon -1" in found[0].remedy,
        exit_code_for_findings(found),
    ) == (True, True, 0)


def test_one_resource_of_another_manager_leaves_the_others_to_us() -> None:
    """Only what it has is refused; a plain `up` says so, and a run about the other one would go on."""
    facts = ClusterFacts(
        tuple(evolve(node, managers=(evolve(PACEMAKER, resource="r1"),)) for node in pair("attached").nodes)
    )
    decision = decide(Goal(Direction.UP, (WANTED,)), facts, RunLedger())
    assert not isinstance(decision, Refused)
    assert {node.name for node in facts.nodes} == set(NAMES)


@pytest.mark.parametrize(
    ("fact", "typed"),
    [
        (REACTOR, "`drbd-reactorctl disable share` on both nodes"),
        (
            OtherManagerFact("LINSTOR", "r0", "r0"),
            "`systemctl disable --now linstor-satellite` on both nodes (after the ",
        ),
        (OtherManagerFact("LINSTOR", "r0", "r0", runs=False), "`systemctl disable linstor-satellite` on both nodes"),
        (evolve(PACEMAKER, runs=False), "`systemctl disable pacemaker` on both nodes"),
        (UNSURE, "`crm_attribute --name maintenance-mode --update true`"),
    ],
)
def test_a_manager_that_has_to_be_paused_by_hand_for_a_recovery(fact: OtherManagerFact, typed: str) -> None:
    situation = load(HERE / "pacemaker-recovers")
    facts = ClusterFacts(tuple(evolve(node, managers=(fact,)) for node in situation.facts.nodes))
    refused = decide(situation.goal, facts, RunLedger())
    assert isinstance(refused, Refused)
    assert (refused.rule, typed in refused.remedy) == ("other-manager", True), refused.remedy


def test_a_node_whose_pacemaker_is_stopped_reads_there_that_it_is_paused() -> None:
    """It joins the one that runs, and has its configuration from there."""
    situation = load(HERE / "pacemaker-recovers")
    one, other = situation.facts.nodes
    told, stopped = evolve(PACEMAKER, paused=True, ours=True), evolve(PACEMAKER, runs=False)
    facts = ClusterFacts((evolve(one, managers=(told,)), evolve(other, managers=(stopped,))))
    ended = build_plan(situation.goal, facts)
    assert ended.refused is None
    assert [item.key for item in ended.items if "manager" in item.key] == [f"resume-manager:r0:{NAMES[0]}"]
