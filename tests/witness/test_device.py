"""The line in the witness's authorized_keys, run by the shells that small devices have."""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.subjects.witness.files import authorized_lines
from tests.witness.device_support import LOGINS, Device

SHELLS = [name for name in ("dash", "bash") if shutil.which(name)]


@pytest.fixture(params=SHELLS)
def device(request, tmp_path):
    return Device(tmp_path, request.param)


def test_the_first_to_ask_wins_and_may_ask_again(device):
    asked = [(0, "open a"), (1, "show a"), (1, "take a"), (0, "take a"), (1, "take a"), (0, "show a")]
    assert [device.ask(*one) for one in asked] == ["open", "open", "won", "lost", "won", "lost"]


def test_of_two_at_once_exactly_one_wins(device):
    with ThreadPoolExecutor(2) as pool:
        for number in range(15):
            device.ask(0, f"open r{number}")
            assert sorted(pool.map(device.ask, (0, 1), [f"take r{number}"] * 2)) == ["lost", "won"]


@pytest.mark.parametrize("how", ["boot", "a cleaner of /tmp", "a new round"])
def test_nobody_wins_a_round_that_is_forgotten(device, how):
    device.ask(0, "open a")
    if how == "boot":
        device.boot("2")
    elif how == "a new round":
        device.ask(1, "open b")
    else:
        device.ask(0, "take a")
        next(device.root.glob("tmp/*/*")).unlink()
    assert [device.ask(node, "take a") for node in (0, 1)] == ["gone", "gone"]


@pytest.mark.parametrize("words", ["", "touch x", "open ../../x", "show $(touch x)", "open *"])
def test_a_node_can_touch_only_its_rounds(device, words):
    device.ask(0, words)
    assert {path.name for path in device.root.iterdir()} == {"tmp", "boot_id"}
    assert len(list(device.root.glob("tmp/*"))) == 1


def test_a_link_in_place_of_its_folder_is_passed_over(device):
    device.ask(0, "show a")
    (folder,) = device.root.glob("tmp/*")
    folder.rmdir()
    folder.symlink_to(device.root)
    assert [device.ask(0, "open a"), device.ask(1, "take a"), device.ask(0, "take a")] == ["open", "won", "lost"]
    folder.unlink()
    assert device.ask(0, "take a") == "gone"
    assert (device.root / "boot_id").exists()


@pytest.mark.parametrize("tool", ["touch", "mv"])
def test_a_try_finds_a_witness_that_cannot_write(device, tool):
    device.ask(0, "open a")
    device.break_tool(tool)
    assert device.ask(0, "show a").startswith("unfit")


def test_a_round_stays_where_earlier_releases_look_for_it(device):
    device.ask(0, "open a")
    device.ask(0, "show a")
    device.ask(1, "take a")
    assert [str(path.relative_to(device.root)) for path in device.root.glob("tmp/*/*")] == [
        "tmp/orchestrate-witness-757c36b1f026a248/111111111111.a.by-757c36b13486"
    ]


@pytest.mark.parametrize("kind", ["plain", "a link", "OpenWrt"])
def test_admitting_twice_and_forgetting_keep_the_owners_keys(device, kind):
    if kind == "a link":
        device.keys.parent.mkdir()
        device.keys.symlink_to("../shared keys/file")
        device.keys = device.root / "shared keys/file"
    elif kind == "OpenWrt":
        device.keys = device.root / "etc/dropbear/authorized_keys"
        for name in ("etc/openwrt_release", "usr/sbin/dropbear"):
            (device.root / name).parent.mkdir(parents=True)
            (device.root / name).touch(0o755)
    device.keys.parent.mkdir()
    device.keys.write_text("ssh-rsa OWNER without a line end")
    device.admit()
    device.admit()
    assert device.keys.read_text().splitlines() == [
        "ssh-rsa OWNER without a line end",
        *map(device.with_own_files, authorized_lines(LOGINS)),
    ]
    device.keys.write_text(device.keys.read_text().replace("/tmp/", f"{device.root}/tmp/"))
    device.ask(1, "forget")
    assert device.keys.read_text() == "ssh-rsa OWNER without a line end\n"


def test_a_line_suits_dropbear_and_csh():
    (line, _) = authorized_lines(LOGINS)
    assert (line.count('"'), line.count("'"), "\\" in line, "!" in line) == (2, 2, False, False)
    assert len(line) < 3000  # Dropbear's MAX_AUTHKEYS_LINE
