"""cluster.toml: what is wrong is said in one line, with file and key, before any connection could be made."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from orchestrator.config import ResourceSection, ResyncSection, load
from orchestrator.config.drbd_value_limits import (
    AFTER_SPLIT,
    BUFFER_SIZES,
    SIZES,
    drbd_size_in_bytes,
)
from orchestrator.config.section_introspection import range_of_key
from orchestrator.drbd.files import render_resource_file
from orchestrator.errors import ConfigError
from states.model.facts import DrbdGeneration
from tests.config.config_support import GOOD, written
from tests.support.captures import CAPTURES


def test_defaults_are_the_safe_ones(tmp_path: Path) -> None:
    config = load(written(tmp_path, GOOD))
    wanted = config.wanted_resource_state("r0")
    assert config.node_names == wanted.nodes == ("a", "b")
    assert (wanted.accept_no_fencing, wanted.accept_auto_discard, wanted.skip_initial_sync) == (False, False, False)
    assert [wanted.net_setting(f"after-sb-{n}pri") for n in range(3)] == ["disconnect"] * 3
    assert wanted.net_setting("protocol") == "C"
    assert config.backing_disk_of("r0", "b") == "/dev/sdb"
    assert config.ssh.known_hosts


def test_the_keys_that_are_written_for_ssh_are_known(tmp_path: Path) -> None:
    text = GOOD.replace('"10.0.0.1"', '"10.0.0.1"\nport = 22') + '[ssh]\nuser = "root"\n'
    config = load(written(tmp_path, text))
    assert config.ssh_given == {"": {"user"}, "a": {"address", "port"}, "b": {"address"}}
    assert load(written(tmp_path, GOOD)).ssh_given[""] == frozenset()


NODE_B = '[node.b]\naddress = "10.0.0.2"\n'


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ('name = "c"', 'name = "c"\ncolour = 1', "cluster.colour: unknown key"),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\ndsik = 1', "resource.r0.dsik: unknown key"),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\n[resource.r0.resync]\nspeed = "1M"',
            "resource.r0.resync.speed: unknown key",
        ),
        ("[cluster]", "[clusters]\n[cluster]", "clusters: unknown section. Did you mean [cluster]?"),
        (NODE_B, "", "node: two nodes with storage were expected, or three with DRBD 9, found 1"),
        ('[node.b]\naddress = "10.0.0.2"', "[node.b]\nport = 22", "node.b.address: missing"),
        ('name = "c"', "name = 0x3", "cluster.name: text in quotes was expected"),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nprimaries = "two"',
            "resource.r0.primaries: a whole number was expected",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nprimaries = true',
            "resource.r0.primaries: a whole number was expected",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nskip_initial_sync = 1',
            "resource.r0.skip_initial_sync: true or false was expected",
        ),
        (
            'name = "c"',
            'name = "../c"',
            "cluster.name: letters a to z, digits, _ . - were expected (it names the journal's folder)",
        ),
        ('name = "c"', 'name = ".."', "cluster.name: letters a to z, digits"),
        ('name = "c"', 'name = "a/b"', "cluster.name: letters a to z, digits"),
        ('name = "c"', 'name = ""', "cluster.name: letters a to z, digits"),
        ("10.0.0.2", "10.0.0.1", "node.b.address: node a has 10.0.0.1 already"),
        (
            '"10.0.0.2"',
            '"10.0.0.2"\nreplication_address = "10.1.0.1; touch /x #"',
            "node.b.replication_address: an IPv4 address",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nverify_alg = "md5; } handlers {"',
            "resource.r0.verify_alg: the name of a hash",
        ),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nminor = -1', "resource.r0.minor: 0 to"),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nport = 99999', "resource.r0.port: 1 to 65535"),
        ("[resource.r0]", "[resource.all]", "resource.all: a name"),
        (
            'address = "10.0.0.2"',
            'address = "10.0.0.2"\nreplication_address = "10.0.0.1"',
            "node.b.replication_address: node a has 10.0.0.1",
        ),
        ('disk = "/dev/sdb"', 'disks = {a = "/dev/sdb"}', "resource.r0.disks: no device for node b"),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\ndisks = {c = "/dev/sdc"}',
            "resource.r0.disks.c: there is no such node",
        ),
        ('disk = "/dev/sdb"', 'disk = "sdb"', "resource.r0.disk: 'sdb' is not a device path"),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nprimaries = 3', "resource.r0.primaries: 0, 1 or 2"),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nprotocol = "A"', 'resource.r0.protocol: two Primaries need "C"'),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nprotocol = "D"\nprimaries = 1', "resource.r0.protocol:"),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_0pri = "discard-zero-changes"',
            "resource.r0.after_sb_0pri: ",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_1pri = "hope"',
            "resource.r0.after_sb_1pri: 'hope' is no policy",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_2pri = "consensus"',
            "resource.r0.after_sb_2pri: 'consensus' is no policy",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_0pri = "violently-as0p"',
            "after_sb_0pri: 'violently-as0p' is no policy",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_0pri = "discard-local"',
            "after_sb_0pri: 'discard-local' names one side",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\nafter_sb_0pri = "discard-node-a"',
            "after_sb_0pri: 'discard-node-a' names one side",
        ),
        ('disk = "/dev/sdb"', 'disk = "/dev/drbd0"', "resource.r0.disk: '/dev/drbd0' is a device of DRBD"),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/drbd/by-res/r1/0"',
            "resource.r0.disk: '/dev/drbd/by-res/r1/0' is a device of DRBD",
        ),
        ("[resource.r0]", "[resource.7]", "resource.7: '7' is a number, which DRBD does not accept as a name"),
        ("[resource.r0]", "[resource.disk]", "resource.disk: 'disk' is a word of drbd.conf(5)"),
        (NODE_B, '[node.host]\naddress = "10.0.0.2"\n', "node.host: 'host' is a word of drbd.conf(5)"),
        (NODE_B, '[node.12]\naddress = "10.0.0.2"\n', "node.12: '12' is a number"),
        (NODE_B, '[node.A]\naddress = "10.0.0.2"\n', "node.A: node a has the same name"),
        (
            NODE_B,
            '[node.fs2.example.com]\naddress = "10.0.0.2"\n',
            'a name with dots in quotes: [node."fs2.example.com"]',
        ),
        (
            NODE_B,
            '[node.fs2.example.com.fence]\nmethod = "manual"\n[node.fs2.example.com]\naddress = "10.0.0.2"\n',
            'a name with dots in quotes: [node."fs2.example.com"]',
        ),
        ("[resource.r0]", "[resource.data.v1]", 'a name with dots in quotes: [resource."data.v1"]'),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\ndisks = {fs1.example.com = "/dev/sdc"}',
            "a name with dots in quotes",
        ),
        (
            '"10.0.0.2"',
            '"10.0.0.2 10.1.0.2"',
            "node.b.address: a host name or an IP address, without blanks, was expected, found '10.0.0.2 10",
        ),
        (
            '"10.0.0.2"',
            '"root@10.0.0.2"',
            "node.b.address: an address without a user was expected, found 'root@10.0.0.2'. Write address = "
            '"10.0.0.2", and user = "root" in [ssh]',
        ),
        (
            '"10.0.0.2"',
            '"10.0.0.2:2222"\nport = 22',
            "node.b.address: an address without a port was expected, found '10.0.0.2:2222'. Write "
            'address = "10.0.0.2" and port = 2222',
        ),
        ('"10.0.0.2"', '"10.0.0.300"', "node.b.address: an IP address was expected, found '10.0.0.300'"),
        ('"10.0.0.2"', '"10.0.0.2/24"', "node.b.address: a host name or an IP address, without blanks"),
        (
            '"10.0.0.2"',
            '"10.0.0.2"\nreplication_address = "0.0.0.0"',
            "node.b.replication_address: an IPv4 address was expected",
        ),
        ('"10.0.0.2"', '""', "node.b.address: a host name or an IP address"),
        ('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nresync = {rate = "fast"}', "resource.r0.resync.rate: "),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\n[resource.r1]\nminor = 1\nport = 7790\ndisk = "/dev/sdb"',
            "resource.r1.disk: resource r0",
        ),
        (
            'disk = "/dev/sdb"',
            'disk = "/dev/sdb"\n[resource.r1]\nport = 7790\ndisk = "/dev/sdc"',
            "resource.r1.minor: resource r0 has 0",
        ),
        ('[resource.r0]\ndisk = "/dev/sdb"', "", "resource: "),
    ],
)
def test_what_is_wrong_is_one_line_with_file_and_key(tmp_path: Path, old: str, new: str, said: str) -> None:
    assert old in GOOD
    path = written(tmp_path, GOOD.replace(old, new))
    with pytest.raises(ConfigError) as caught:
        load(path)
    text = str(caught.value)
    assert text.startswith(f"{path}: line ")
    assert said in text
    assert "\n" not in text
    assert caught.value.code == 2


@pytest.mark.parametrize("address", ["nas2", "nas2.example.com", "nas_2", "2001:db8::11", "fe80::1%eth0", "10.0.0.2"])
def test_what_ssh_reaches_is_an_address(tmp_path: Path, address: str) -> None:
    text = GOOD.replace('"10.0.0.2"', f'"{address}"\nreplication_address = "10.1.0.2"')
    assert load(written(tmp_path, text)).node["b"].address == address


def test_a_wrong_address_does_not_hide_the_other_one(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(GOOD.replace('"10.0.0.2"', '"10.0.0.300"\nreplication_address = "10.1.0.2/24"'))
    with pytest.raises(ConfigError) as caught:
        load(path)
    assert "node.b.address: an IP address was expected" in str(caught.value)
    assert "node.b.replication_address: an IPv4 address was expected, found '10.1.0.2/24'" in str(caught.value)


def test_names_with_dots_work_in_quotes(tmp_path: Path) -> None:
    text = GOOD.replace("[node.b]", '[node."fs2.example.com"]')
    text = text.replace('disk = "/dev/sdb"', 'disks = {a = "/dev/sdb", "fs2.example.com" = "/dev/sdc"}')
    config = load(written(tmp_path, text))
    assert config.node_names == ("a", "fs2.example.com")
    assert config.backing_disk_of("r0", "fs2.example.com") == "/dev/sdc"
    assert "on fs2.example.com {" in render_resource_file(config, "r0", DrbdGeneration.V9)


RESYNC = [
    # key              refused                        said                                            accepted
    ("c_plan_ahead", ("-1", "301"), r"0 to 300 \(0.1 s\)", ("0", "300")),
    ("max_buffers", ("31", "131073"), "32 to 131072", ("32", "131072")),
    ("rate", ('"0"', '"5G"', '"100000000"'), "1K to 4G", ('"1"', '"4G"', '"1K"', '"100000"')),
    ("c_max_rate", ('"249K"', '"5G"', '"200"'), "250K to 4G", ('"250K"', '"250"', '"4G"')),
    ("c_min_rate", ('"5G"', '"4194305"'), "0 to 4G", ('"0"', '"4G"')),
    ("c_fill_target", ('"513M"', '"1048577"'), "0 to 512M", ('"0"', '"512M"', '"1048576"')),
]


@pytest.mark.parametrize(("key", "refused", "said", "accepted"), RESYNC, ids=[row[0] for row in RESYNC])
def test_what_drbd_takes_for_a_resync(
    tmp_path: Path, key: str, refused: tuple[str, ...], said: str, accepted: tuple[str, ...]
) -> None:
    for value in accepted:
        load(written(tmp_path, GOOD + f"[resource.r0.resync]\n{key} = {value}\n"))
    for value in refused:
        with pytest.raises(ConfigError, match=rf"resource\.r0\.resync\.{key}: {said} was expected, found") as caught:
            load(written(tmp_path, GOOD + f"[resource.r0.resync]\n{key} = {value}\n"))
        bare = value.strip('"').isdecimal() and value.startswith('"')
        assert ("without a letter it means" in str(caught.value)) is bare


def limits_of(tools: str) -> dict[str, tuple[int, int, str]]:
    """What `drbdsetup xml-help` says of each numeric option: least, most, and the unit of a number without a letter."""
    text = (CAPTURES / "drbd-options" / f"{tools}.txt").read_text()
    limits = r"<min>(-?\d+)</min>\s*<max>(\d+)</max>.*?<unit_prefix>(\w+)</unit_prefix>"
    found = re.findall(rf'<option name="([^"]+)" type="numeric">\s*{limits}', text, re.DOTALL)
    return {name: (int(low), int(high), unit) for name, low, high, unit in found}


@pytest.mark.parametrize("tools", ["8.4", "9"])
def test_the_limits_are_within_those_of_the_tools(tools: str) -> None:
    theirs, bytes_of = limits_of(tools), {"k": 1024, "s": 512, "1": 1}
    for key, (_, one, least, most) in (SIZES | BUFFER_SIZES).items():
        low, high, unit = theirs["resync-rate" if key == "rate" else key.replace("_", "-")]
        assert one == bytes_of[unit], key
        assert low * one <= drbd_size_in_bytes(least, one) <= drbd_size_in_bytes(most, one) <= high * one, key
    options = {key: range_of_key(ResourceSection, key) for key in ("ping_timeout", "al_extents", "max_epoch_size")}
    options |= {key: range_of_key(ResyncSection, key) for key in ("c_plan_ahead", "max_buffers")}
    for key, (least, most, _) in options.items():
        low, high, _ = theirs[key.replace("_", "-")]
        assert low <= least <= most <= high, key


@pytest.mark.parametrize("tools", ["8.4", "9"])
def test_the_policies_are_those_of_the_tools(tools: str) -> None:
    text = (CAPTURES / "drbd-options" / f"{tools}.txt").read_text()
    for key, good in AFTER_SPLIT.items():
        option = text.split(f'<option name="{key.replace("_", "-")}" type="handler">')[1].split("</option>")[0]
        assert set(re.findall(r"<handler>(.*?)</handler>", option)) - {"discard-local", "discard-remote"} == set(good)


@pytest.mark.parametrize(
    ("secret", "good"), [("a" * 64, True), ("a" * 65, False), ("\u00fc" * 32, True), ("\u00fc" * 33, False)]
)
def test_a_secret_is_measured_in_bytes(tmp_path: Path, secret: str, good: bool) -> None:
    path = written(tmp_path, GOOD.replace('disk = "/dev/sdb"', f'disk = "/dev/sdb"\nshared_secret = "{secret}"'))
    if good:
        load(path)
        return
    with pytest.raises(ConfigError, match=r"resource\.r0\.shared_secret: at most 63 bytes were expected"):
        load(path)


def test_a_file_that_is_not_there_says_how_to_go_on(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="cannot be read"):
        load(tmp_path / "none.toml")


def test_a_secret_is_not_in_what_is_printed(tmp_path: Path) -> None:
    config = load(written(tmp_path, GOOD.replace('disk = "/dev/sdb"', 'disk = "/dev/sdb"\nshared_secret = "hush"')))
    assert "hush" not in repr(config)


def test_a_bad_file_ends_the_command_before_ssh_is_even_imported(tmp_path: Path) -> None:
    path = written(tmp_path, GOOD.replace("[cluster]", "[clusters]"))
    code = (
        "import sys\nfrom orchestrator.cli import main\n"
        f"try: main(['-c', {str(path)!r}, 'up'])\n"
        "except SystemExit as end: print(end.code, 'asyncssh' in sys.modules)"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False, timeout=60)
    assert done.stdout.split() == ["2", "False"], done.stderr
    assert len(done.stderr.splitlines()) == 1


SUPERVISED = """
[supervise]
listen = "127.0.0.1:9943"
[supervise.alerts]
mail_to = ["root@example.org"]
[supervise.names]
backend = "dns"
name = "nas.example.org"
zone = "example.org"
server = "ns.example.org"
"""


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("[supervise]", "[supervise]\nsweep = 12", "supervise.sweep: 0.2 to 5 (seconds) was expected, found 12"),
        ("[supervise]", "[supervise]\nflaps = 0", "supervise.flaps: 1 or more was expected"),
        ("9943", "99999", 'supervise.listen: "ADDRESS:PORT" was expected'),
        (
            "[supervise.alerts]",
            '[supervise.layers]\nport = "off"\n[supervise.alerts]',
            "supervise.layers.'port': there is no such layer",
        ),
        (
            '["root@example.org"]',
            '"a@b, c@d"',
            'supervise.alerts.mail_to: a list of texts was expected, like ["a@b", "c@d"]',
        ),
        ('["root@example.org"]', '["root@example.org", 1]', "supervise.alerts.mail_to: a list of texts was expected"),
        ('"dns"', '"dsn"', "supervise.names.backend: one of dns, exec, hosts was expected, found 'dsn'"),
        ('zone = "example.org"', "", "supervise.names.zone: missing"),
        ('"dns"', '"exec"', "supervise.names.command: missing"),
        ('"dns"', '"hosts"', "supervise.names.file: missing"),
        (
            '"nas.example.org"',
            '"nas.badexample.org"',
            "supervise.names.name: a name in the zone example.org was expected",
        ),
        (
            "[supervise.names]",
            "[supervise.names.addresses]\nc = []\n[supervise.names]",
            "supervise.names.addresses.c: there is no such node",
        ),
        (
            "[supervise.names]",
            '[supervise.names.addresses]\na = ["x"]\n[supervise.names]',
            "a: an IP address was expected, found 'x'",
        ),
        (
            "[supervise.names]",
            '[supervise.names.addresses]\na = ["10.0.0.2"]\n[supervise.names]',
            "node a has 10.0.0.2 already",
        ),
        (
            'address = "10.0.0.1"',
            'address = "nas1"\nreplication_address = "10.0.0.1"',
            "addresses.a: an IP address was expected, found 'nas1'",
        ),
        (
            "server = ",
            'key_name = "k"\nserver = ',
            "supervise.names.key_file: key_name and key_file must be given together",
        ),
        ("server = ", 'key_algorithm = "sha256"\nserver = ', "supervise.names.key_algorithm: one of hmac-sha256,"),
        (
            '"nas.example.org"',
            '"nas..example.org"',
            "supervise.names.name: a name of letters, digits, _, - and dots was expected",
        ),
        ("server = ", 'key_name = "a key"\nkey_file = "k"\nserver = ', "supervise.names.key_name: a name of letters"),
        ("server = ", "timeout = 0\nserver = ", "supervise.names.timeout: 0.1 to 60 (seconds) was expected"),
        (
            "server = ",
            "load_high = 2.0\nserver = ",
            "supervise.names.load_low: above 0 and at most load_high (2.0) was expected",
        ),
    ],
)
def test_a_supervision_that_cannot_be_meant(tmp_path: Path, old: str, new: str, said: str) -> None:
    load(written(tmp_path, GOOD + SUPERVISED))
    with pytest.raises(ConfigError, match=re.escape(said)):
        load(written(tmp_path, (GOOD + SUPERVISED).replace(old, new)))


@pytest.mark.parametrize(
    ("lines", "hint"),
    [
        ('[export.a]\nclients = ["pc"]', 'with read = ["..."] and write = ["..."]'),
        ('[share.a]\nusers = ["anna"]', 'with read = ["..."] and write = ["..."]'),
        ("[export.a]\nsquash = true", "known here: service"),
        ('[share.a]\nbrowseable = "no"', 'options = {browseable = "..."}'),
    ],
)
def test_an_unknown_key_of_a_share_or_export_gets_a_hint_that_would_work(tmp_path, lines, hint):
    (tmp_path / "cluster.toml").write_text(f'[cluster]\nname = "c"\n{lines}\n')
    with pytest.raises(ConfigError, match=re.escape(hint)):
        load(tmp_path / "cluster.toml")
