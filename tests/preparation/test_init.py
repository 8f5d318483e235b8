"""`init` for blank servers: from what they print and what is answered, to a file that loads."""

import re
from pathlib import Path
from unittest import mock

import click
import pytest
from attrs import evolve

from orchestrator.cli.init_new_pair import NewPairOptions, ask_about_safeguards
from orchestrator.cli.init_safeguards import safeguard_lines
from orchestrator.config.load import parse_config_leniently
from orchestrator.config.stack_sections import lvm_size_in_bytes
from orchestrator.errors import ConfigError, UserDeclinedError
from orchestrator.probes.left_out import left_out_problems
from orchestrator.subjects.adoption.generate_config import SshDestination
from orchestrator.subjects.preparation.hardware import parse_hardware
from orchestrator.subjects.preparation.look import needed_programs
from orchestrator.subjects.preparation.new_config import remarks_on, render_new_pair
from orchestrator.text.output_sections import OutputSections
from states.model.sizes import MIB, internal_metadata_kib
from states.subjects.preparation.plan import new_volume_kib
from tests.preparation.init_support import BOTH, GIVEN, at_terminal, loaded
from tests.preparation.servers_support import PRINTED, SERVERS, TYPED

ROOT = Path(__file__).parents[2]


def with_disks_of(kib):
    return tuple(evolve(one, disks=(evolve(one.disks[1], kib=kib),)) for one in SERVERS)


def test_the_file_of_the_readme_is_the_one_that_init_writes(ask):
    (shown,) = re.findall(r"```toml\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    assert render_new_pair(evolve(ask(), drbd_secret="made-up-by-init")).endswith(shown)  # noqa: S106 - as shown


def test_up_looks_for_all_programs_of_that_file(ask, tmp_path):
    programs = needed_programs(loaded(tmp_path, render_new_pair(ask())), "linux-nas01")
    assert set(programs) >= {"drbdadm", "vgs", "thin_check", "smbd", "smbclient", "fence_ipmilan", "ipmitool", "ssh"}


def test_the_tables_of_the_second_tutorial_are_those_that_init_writes(ask, tmp_path):
    (shown,) = re.findall(r"```toml\n(.*?)```", (ROOT / "docs/start/tutorial-both-serve.md").read_text(), re.DOTALL)
    text = render_new_pair(ask(**BOTH))
    config = loaded(tmp_path, text)
    assert shown in text
    assert (config.wanted_resource_state("r0").primaries, config.supervise.on_nodes, config.service) == (2, True, {})
    assert parse_config_leniently(config.path).mistakes == ()
    programs = {"corosync", "dlm_controld", "lvmlockd", "mkfs.gfs2", "ctdbd", "ethtool", "samba/vfs/fileid.so"}
    assert set(needed_programs(config, "linux-nas01")) >= programs


def test_both_tutorials_have_as_many_commands():
    pages = [(ROOT / f"docs/start/tutorial-{name}.md").read_text() for name in ("debian", "both-serve")]
    first, second = (len(re.findall(r"^\w*\$ ", page, re.MULTILINE)) for page in pages)
    assert first == second > 0


@pytest.mark.parametrize("mib", [96, 257, 4099, 102_500, 104_000, 953_869, 15 << 20, 200 << 20])
def test_the_gfs2_fits_its_volume_and_fills_it(ask, tmp_path, mib):
    config = loaded(tmp_path, render_new_pair(ask(servers=with_disks_of(mib * MIB), **BOTH)))
    gfs2, has_versions = config.filesystem["files"], config.versions is not None
    assert has_versions == (mib >= 1024)
    volume = new_volume_kib([mib * MIB], has_gfs2=True, has_versions=has_versions)
    kib = lvm_size_in_bytes(gfs2.size) // 1024
    assert volume + MIB <= mib * MIB, "LVM keeps the first MiB of the disk"
    assert kib + MIB + internal_metadata_kib(volume, 1) <= volume, "and that of DRBD's device"
    assert kib >= mib * MIB * (0.77 if has_versions else 0.97) - 12 * MIB
    assert gfs2.journal == 128 if mib > 4000 else 2 * gfs2.journal * MIB < kib / 5


@pytest.mark.parametrize(("printed", "token"), [("", 3000), ("==virtual\nnone\n", 3000), ("==virtual\nkvm\n", 5000)])
def test_virtual_servers_wait_longer_for_each_other(ask, tmp_path, printed, token):
    second = parse_hardware("linux-nas02", OutputSections.parse(PRINTED.format(n=2) + printed))
    assert loaded(tmp_path, render_new_pair(ask(servers=(SERVERS[0], second), **BOTH))).corosync.token == token


def test_long_names_ipv6_and_a_taken_group_fit_gfs2_and_samba(ask, tmp_path):
    names = [f"file-server-of-the-office-in-the-north-{n}.example.org" for n in (1, 2)]
    servers = tuple(evolve(one, node=n, volume_groups=("vg_files",)) for one, n in zip(SERVERS, names, strict=True))
    typed, given = dict(zip(names, TYPED.values(), strict=True)), BOTH | {"address": ("2001:db8::50,2001:db8::51",)}
    config = loaded(tmp_path, render_new_pair(ask(servers=servers, typed=typed, share="Büro & Co.", **given)))
    assert (config.server_name, config.lvm_group_and_volume("files")[0]) == ("FILE-SERVER-OF", "vg_files1")
    assert config.samba.addresses == ["2001:db8::50/64", "2001:db8::51/64"]
    assert config.share["Büro & Co."].path == "Büro & Co."


@pytest.mark.parametrize(
    ("options", "typed", "addresses"),
    [
        ({}, ["y", "192.0.2.50", "192.0.2.50 192.0.2.51"], 2),
        ({}, ["", "192.0.2.50"], 1),
        ({"both_serve": False}, ["192.0.2.50"], 1),
        ({"witness": "none"}, ["192.0.2.50"], 1),
        ({"address": ("192.0.2.49", "192.0.2.50")}, [], 1),
    ],
)
def test_the_layout_is_asked_only_if_no_option_decides_it(monkeypatch, options, typed, addresses):
    pair = at_terminal(monkeypatch, typed, **{"address": ()} | options)
    assert [str(one.ip) for one in pair.addresses] == ["192.0.2.50", "192.0.2.51"][:addresses]


@pytest.mark.parametrize(
    ("former", "typed", "chosen"),
    [
        (["192.0.2.50"], [""], ["192.0.2.50"]),
        (["192.0.2.50", "192.0.2.51"], [""], ["192.0.2.50"]),
        (["192.0.2.50", "192.0.2.51"], [""], ["192.0.2.50", "192.0.2.51"]),
        (["192.0.2.50"], ["192.0.2.60 192.0.2.61"], ["192.0.2.60", "192.0.2.61"]),
        (["10.1.2.50"], ["192.0.2.60"], ["192.0.2.60"]),
        (["192.0.2.11"], ["192.0.2.60"], ["192.0.2.60"]),
    ],
)
def test_the_addresses_of_a_lost_pair_are_offered_if_they_fit(monkeypatch, former, typed, chosen):
    with mock.patch("click.prompt", wraps=click.prompt) as prompt:
        pair = at_terminal(monkeypatch, typed, former=former, address=(), both_serve=len(chosen) == 2)
    assert [str(one.ip) for one in pair.addresses] == chosen
    assert prompt.call_args.kwargs["default"] == (None if typed[0] else " ".join(chosen))


def test_a_disk_with_unknown_data_needs_a_second_yes_and_a_blank_one_does_not(monkeypatch, capsys):
    assert "/dev/sdb" not in "".join(remarks_on(at_terminal(monkeypatch, ["sdb"], disk=())))
    with pytest.raises(UserDeclinedError):
        at_terminal(monkeypatch, ["sdc", ""], disk=())
    assert "/dev/sdc (14.6 TiB, Stick, USB, removable) on linux-nas01 has unknown data" in capsys.readouterr().err
    assert at_terminal(monkeypatch, ["sdc", "y"], disk=()).disks["linux-nas02"].device == "/dev/sdc"


def test_a_disk_that_an_option_names_is_taken_with_a_remark(ask):
    remarks = "\n".join(remarks_on(ask(disk=("sdc",))))
    assert "/dev/sdc on linux-nas02 has unknown data" in remarks
    assert "/dev/sdc on linux-nas02 is removable or on USB" in remarks


def test_the_bmcs_that_were_found_are_only_the_default(monkeypatch):
    assert at_terminal(monkeypatch, ["", "admin"], bmc_user=None).protection.bmcs["linux-nas02"].host == "192.0.2.22"
    assert at_terminal(monkeypatch, ["nas@192.0.2.1"], bmc_user=None).protection.witness.host == "192.0.2.1"


def test_bmcs_that_report_the_same_address_are_asked_for(ask, monkeypatch, capsys):
    servers = tuple(evolve(one, bmc_address="192.168.0.120") for one in SERVERS)
    with pytest.raises(ConfigError, match="Type the same with --bmc"):
        ask(servers=servers)
    assert "Both BMCs report the address 192.168.0.120" in capsys.readouterr().err
    assert len(at_terminal(monkeypatch, ["192.0.2.21 192.0.2.22"], servers).protection.bmcs) == 2


@pytest.mark.parametrize(
    ("typed", "webhook", "apprise", "repository"),
    [
        (["nowhere", "nowhere"], "", (), ""),
        (
            ["https://chat.example.com/a", "the cloud", "sftp:nas@vault:/b"],
            "https://chat.example.com/a",
            (),
            "sftp:nas@vault:/b",
        ),
        (
            ["me@example.com", "my phone", 'mailtos://me:a"b#@example.com', "none"],
            "",
            ('mailtos://me:a"b#@example.com',),
            "",
        ),
    ],
)
def test_alerts_and_backups_go_where_the_answers_say_and_only_silence_is_warned_of(
    ask, monkeypatch, tmp_path, typed, webhook, apprise, repository
):
    def written(given):
        return loaded(tmp_path, text + safeguard_lines(*ask_about_safeguards(given)))

    text, left = render_new_pair(ask()), list(typed)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(click.termui, "visible_prompt_func", lambda _: left.pop(0))
    assert [one.code for one in left_out_problems(written(GIVEN), is_supervised=False)] == ["no-backup", "no-alerts"]
    config = written(NewPairOptions())
    assert (config.supervise.alerts.webhook, config.supervise.alerts.apprise, left) == (webhook, apprise, [])
    assert (config.backup.repository, len(config.backup.password)) == (repository, 32 * bool(repository))
    assert not list(left_out_problems(config, is_supervised=False))


def test_what_is_put_off_stays_a_warning(ask, monkeypatch, tmp_path):
    text, left = render_new_pair(ask()), ["", "Later"]
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(click.termui, "visible_prompt_func", lambda _: left.pop(0))
    config = loaded(tmp_path, text + safeguard_lines(*ask_about_safeguards(NewPairOptions())))
    assert [one.code for one in left_out_problems(config, is_supervised=False)] == ["no-backup", "no-alerts"]


def test_each_pair_gets_a_secret_of_its_own(ask, tmp_path):
    first, second = (loaded(tmp_path, render_new_pair(ask())).resource["r0"].shared_secret for _ in range(2))
    assert (len(first), first == second) == (32, False)


def test_names_and_passwords_stay_as_they_were_typed(ask, tmp_path):
    config = loaded(tmp_path, render_new_pair(ask('a"b\\c #ü', share="Büro & Co.")))
    assert (list(config.share), config.node["linux-nas02"].fence.options["password"]) == (["Büro & Co."], 'a"b\\c #ü')


@pytest.mark.parametrize(("witness", "automatic"), [("nas@192.0.2.1:2222", True), ("none", False)])
def test_a_witness_or_nothing_takes_the_place_of_the_bmcs(ask, tmp_path, witness, automatic):
    config = loaded(tmp_path, render_new_pair(ask(witness=witness)))
    assert (config.arbiter.is_automatic, config.nodes_with_fence_agent) == (automatic, frozenset())


def test_an_alias_one_card_and_a_taken_group(ask, tmp_path):
    servers = tuple(evolve(one, addresses=one.addresses[:2], volume_groups=("pair",)) for one in SERVERS)
    with pytest.raises(ConfigError, match=re.escape("Type the same with --replication 192.0.2.0/24")):
        ask(servers=servers)
    aliases = {name: SshDestination(f"to-{name}") for name in TYPED}
    pair = ask(servers=servers, typed=aliases, replication="192.0.2.0/24")
    config = loaded(tmp_path, render_new_pair(pair))
    node = config.node["linux-nas02"]
    assert (node.address_on_nodes, node.replication_address) == ("192.0.2.12", "192.0.2.12")
    assert config.resource["r0"].disk == "/dev/pair1/r0"
    assert "shares the clients' network" in next(remarks_on(pair))


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"disk": ("/dev/sda",)}, "has data: PMBR gpt"),
        ({"disk": ("/dev/sda1",)}, "no whole disk"),
        ({"disk": ("sdb", "sdc")}, "512 and 4096"),
        ({"disk": ()}, "--disk"),
        ({"address": ()}, "--address"),
        ({"address": ("192.0.2.12",)}, "belongs to linux-nas02"),
        ({"address": ("192.0.2.255",)}, "the network itself"),
        ({"address": ("172.17.0.9",)}, "is not in 192.0.2.0/24"),
        ({"address": ("nas",)}, "no IP address"),
        ({"bmc": ("192.0.2.21", "192.0.2.21")}, "two different"),
        ({"witness": "nas@192.0.2.11"}, "one of the two servers"),
        ({"witness": "nas@"}, "USER@HOST"),
        (BOTH | {"witness": "nas@192.0.2.1"}, "only with fence agents"),
        (BOTH | {"witness": "none"}, "only with fence agents"),
        (BOTH | {"bmc": ("nas@192.0.2.1",)}, "only with fence agents"),
        (BOTH | {"address": ()}, "--address ADDRESS --address ADDRESS"),
        (BOTH | {"address": ("192.0.2.50",)}, "two different addresses"),
        (BOTH | {"address": ("192.0.2.50", "192.0.2.50/24")}, "two different addresses"),
        (BOTH | {"address": ("192.0.2.50", "192.0.2.11")}, "belongs to linux-nas01"),
        (BOTH | {"address": ("192.0.2.50", "203.0.113.50")}, "both belong in 192.0.2.0/24"),
        (BOTH | {"servers": with_disks_of(64 * MIB)}, "GFS2, which needs 64 MiB"),
    ],
)
def test_a_wrong_or_missing_answer_is_named(ask, options, cause):
    with pytest.raises(ConfigError, match=cause):
        ask(**options)


@pytest.mark.parametrize(
    "change", [("/dev/pair/r0", "/dev/sdb"), ("disks.linux-nas02", "disks.other"), ('"/dev/disk', '"disk')]
)
def test_a_wrong_prepare_section_is_refused(ask, tmp_path, change):
    with pytest.raises(ConfigError, match=r"prepare\.disks"):
        loaded(tmp_path, render_new_pair(ask()).replace(*change))


@pytest.mark.parametrize(
    ("old", "new", "key"),
    [
        ('"192.0.2.1"', '"192.0.2.50"', "witness.address"),
        ('"192.0.2.1"', '"198.51.100.12"', "witness.address"),
        ("192.0.2.50/", "192.0.2.0/", "service.files.address"),
    ],
)
def test_an_unusable_address_is_a_mistake(ask, tmp_path, old, new, key):
    (path := tmp_path / "cluster.toml").write_text(render_new_pair(ask(witness="nas@192.0.2.1")).replace(old, new))
    assert [one.key for one in parse_config_leniently(path).mistakes] == [key]


def test_an_unused_ssd_in_each_server_is_offered_as_a_cache(ask):
    pair = ask()

    def with_ssd(server):
        chosen = pair.disks[server.node]
        ssd = evolve(chosen, device="/dev/fast", links=(), about=evolve(chosen.about, is_solid_state=True))
        return evolve(server, disks=(*server.disks, ssd))

    both, one = tuple(map(with_ssd, pair.servers)), (with_ssd(pair.servers[0]), pair.servers[1])
    assert 'cache.linux-nas02 = "/dev/fast"' in "".join(remarks_on(evolve(pair, servers=both)))
    assert "cache" not in "".join(remarks_on(evolve(pair, servers=one)))
