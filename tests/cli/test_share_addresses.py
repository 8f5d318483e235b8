"""What `up` says about opening a share, and about DNS."""

import pytest
from attrs import evolve
from click.testing import CliRunner

from orchestrator.config import load
from orchestrator.render.addresses import places_of_clients
from orchestrator.run.progress_listener import RunOutcome
from orchestrator.subjects.adoption.run_surveys import ConfigToApply
from orchestrator.subjects.shares.addresses import dns_lines, share_address_lines
from orchestrator.subjects.up_down import command as up_down
from states.model.goal import GoalReached, Step
from states.model.step_kinds import Action
from states.subjects.installation.steps import RUN_SUPERVISOR
from tests.ctdb.pair_support import with_ctdb
from tests.support.stack_cluster import facts_of, loaded

NODES = """
[cluster]
name = "Our-NAS"
[node.a]
address = "192.0.2.11"
[node.b]
address = "192.0.2.12"
[resource.r0]
disk = "/dev/sdb"
"""
SERVICE = '[service.files]\nresource = "r0"\nmount = "/srv/files"\naddress = "192.0.2.50/24"\n'
GFS2 = """
[filesystem.files]
resource = "r0"
mount = "/srv/files"
[samba]
clustering = "ctdb"
name = "FILES"
addresses = ["192.0.2.50/24", "FD00:0::5/64"]
"""
SHARE = '[share.files]\nwrite = ["*"]\n'
NAMES = '[supervise.names]\nbackend = "hosts"\nname = "files"\nfile = "hosts"\n'


@pytest.mark.parametrize(
    ("tables", "records"),
    [
        (SERVICE + SHARE, ["our-nas IN A 192.0.2.50"]),
        (SERVICE + '[export.files]\nwrite = ["192.0.2.0/24"]\n', ["our-nas IN A 192.0.2.50"]),
        (GFS2 + SHARE, ["files IN A 192.0.2.50", "files IN AAAA fd00::5"]),
        (GFS2 + SHARE + NAMES, []),
        (SERVICE + SHARE + '[domain]\nrealm = "EXAMPLE.ORG"\n', []),
        (SERVICE, []),
    ],
)
def test_the_dns_records_are_those_that_nothing_else_makes(tmp_path, tables, records):
    (tmp_path / "cluster.toml").write_text(NODES + tables)
    lines = dns_lines(load(tmp_path / "cluster.toml"))
    assert [" ".join(line.split()) for line in lines if " IN " in line] == records
    assert any("DNS" in line for line in lines) == bool(records)


def test_each_system_gets_the_name_in_its_own_spelling(tmp_path):
    config = loaded(tmp_path)
    assert share_address_lines(config) == []
    config = evolve(
        config, share={"R&D Büro": config.share["public"]}, samba=evolve(config.samba, addresses=["fd00::5/64"])
    )
    assert [line.split(maxsplit=1)[1] for line in share_address_lines(config)[1:]] == [
        r"\\fd00--5.ipv6-literal.net\R&D Büro",
        "smb://[fd00::5]/R%26D%20B%C3%BCro",
        "sudo mount -t cifs -o user=USER,hard,iocharset=utf8 '//fd00::5/R&D Büro' /mnt",
    ]
    two = evolve(config, share=config.share | {"second": config.share["R&D Büro"]})
    assert "other shares" in share_address_lines(two)[-1]


@pytest.mark.parametrize(("kind", "is_told"), [(RUN_SUPERVISOR, True), (Action.CONNECT, False)])
def test_a_repair_does_not_end_with_the_instructions_for_a_new_pair(tmp_path, monkeypatch, kind, is_told):
    config = loaded(tmp_path, f"{with_ctdb('10.99.0.50/24')}[supervise]\non_nodes = true\n")

    def bring_up(typed, *_):
        typed.screen.on_step_sent(Step(kind, config.node_names[0], "r0"))
        return RunOutcome(GoalReached(), facts_of(config), 1), ()

    monkeypatch.setattr(up_down, "bring_up", bring_up)
    monkeypatch.setattr(up_down, "read_config_to_apply", lambda _: ConfigToApply(config))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    said = CliRunner().invoke(up_down.up, obj={"log": None}, catch_exceptions=False).stdout
    assert ("Files are served" in said, "in your DNS" in said) == (True, is_told)


@pytest.mark.parametrize(
    ("count", "places"), [(2, ["//192.0.2.50/team0", "//192.0.2.50/team1"]), (50, ["//192.0.2.50"])]
)
def test_many_shares_are_named_by_their_server_alone(tmp_path, count, places):
    shares = "".join(f'[share.team{number}]\nwrite = ["*"]\n' for number in range(count))
    (tmp_path / "cluster.toml").write_text(NODES + SERVICE + shares)
    assert places_of_clients(load(tmp_path / "cluster.toml")) == places
