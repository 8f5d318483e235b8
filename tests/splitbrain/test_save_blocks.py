"""`save` from end to end on two folders of this machine (two_nodes.py). What DRBD's tools and device mapper really do
is for tests/lab/test_save.py.
"""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

import pytest
from attrs import evolve

from orchestrator.errors import RefusedError
from orchestrator.run.progress_listener import SilentProgressListener
from orchestrator.subjects.splitbrain import archive
from orchestrator.subjects.splitbrain.archive import Archive, SaveFailedError
from orchestrator.subjects.splitbrain.extents import Extents
from states.watch.resync_stall import ResyncProgress
from tests.splitbrain.archive_support import cut
from tests.support.two_nodes import PROC, SURVIVOR, VICTIM, Here, two_nodes

LEFT_BY_FREEZE = {"flush-r0.lock", "flush-r0.said", "freeze.lock"}


@pytest.fixture
def here(tmp_path: Path) -> Here:
    return two_nodes(tmp_path)


@pytest.fixture(autouse=True)
def _is_there(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archive, "CHUNK", 1 << 20)
    if subprocess.run(["sh", "-c", "command -v flock setsid awk gzip sha256sum"], capture_output=True).returncode:
        pytest.skip("flock, setsid, awk, gzip and sha256sum are needed")


def test_all_of_it(here: Here, tmp_path: Path) -> None:
    (here.folder / VICTIM / "crashed").touch()
    made = here.save(tmp_path / "r0")
    torn = here.torn
    assert (made.victim.extents, made.survivor.extents, made.saved) == (torn.own, torn.theirs, torn.saved)
    assert (made.victim.inflated, made.survivor.inflated) == (12 * 1024, 0)
    assert b"".join(Archive.open(tmp_path / "r0").read_chunks()) == cut(torn.victim, torn.saved)
    assert (
        made.base_sha256 == hashlib.sha256(cut(torn.victim, Extents.whole_device(made.size) - torn.saved)).hexdigest()
    )
    done = [line.split(" -w 5 ")[-1] for line in here.calls(SURVIVOR) if not line.endswith("-S INPUT")]
    rules = [f"{chain} 1 -p tcp --{end} 7789" for chain in ("INPUT", "OUTPUT") for end in ("dport", "sport")]
    assert all(line.startswith(f"-I {rule}") for line, rule in zip(done, rules, strict=False)), (
        "the port is closed first"
    )
    assert [*done[4:6], done[10]] == ["connect r0", "disconnect r0", "-- --force dump-md r0"]
    assert [line[:2] for line in done[6:10]] == ["-D"] * 4, "and opened again last"
    assert done.count("connect r0") == 1


OLD_ADM = r"""echo "$*" >>$HERE/calls
case "$*" in
--version) echo DRBDADM_VERSION=8.3.16 ;;
apply-al*) echo "drbdadm: Unknown command 'apply-al'" >&2; exit 20 ;;
attach*) sed -i s/cs:Unconfigured/cs:StandAlone/ $HERE/proc-drbd ;;
down*) sed -i 's/ 1: cs:.*/ 1: cs:Unconfigured/' $HERE/proc-drbd ;;
*dump-md*) cat $HERE/dump ;;
get-gi*) echo $(cat $HERE/gi):1:1:1:0:0:0:0 ;;
connect*) sed -i s/cs:StandAlone/cs:WFConnection/ $HERE/proc-drbd ;;
disconnect*) sed -i s/cs:WFConnection/cs:StandAlone/ $HERE/proc-drbd ;;
esac"""


def test_with_the_words_of_8_3(here: Here, tmp_path: Path) -> None:
    """Its drbdadm cannot apply the activity log; its kernel does when it attaches. A Primary's bitmap is written down
    when it is demoted, and not before: nobody knows what the survivor has changed, so all of the victim is saved, and
    the survivor is left in peace."""
    for node in (VICTIM, SURVIVOR):
        (here.folder / node / "bin" / "drbdadm").write_text(f"#!/bin/sh\n{OLD_ADM}\n")
        proc = here.folder / node / "proc-drbd"
        lines = proc.read_text() if proc.exists() else PROC.partition("\n\n")[0] + "\n 1: cs:Unconfigured\n"
        proc.write_text(lines.replace("version: 8.4.11 (api:1/proto:86-101)", "version: 8.3.16 (api:88/proto:86-97)"))
    made = here.save(tmp_path / "r0")
    whole = Extents.whole_device(made.size)
    assert (made.victim.extents, made.survivor.extents, made.saved) == (here.torn.own, whole, whole)
    assert b"".join(Archive.open(tmp_path / "r0").read_chunks()) == here.torn.victim
    assert [line for line in here.calls(VICTIM) if line != "--version"] == [
        "attach r0",
        "secondary r0",
        "disconnect r0",
        "down r0",
        "dump-md r0",
    ]
    assert [line for line in here.calls(SURVIVOR) if line != "--version"] == ["-- --force dump-md r0"]


@pytest.mark.parametrize("old", [False, True], ids=["deferred removal", "a device mapper that knows none"])
def test_broken_off_and_gone_on_with(here: Here, tmp_path: Path, old: bool) -> None:
    class Breaks(SilentProgressListener):
        def on_progress(self, resource: str, progress: ResyncProgress) -> None:
            if "verifying" in resource:
                raise InterruptedError

    if old:
        (here.folder / VICTIM / "old").touch()
    with pytest.raises(InterruptedError):
        here.save(tmp_path / "r0", watch=Breaks())
    assert not (tmp_path / "r0").exists()
    kept = {path.name: path.stat().st_mtime_ns for path in (tmp_path / "r0.partial" / "blocks").iterdir()}
    made = here.save(tmp_path / "r0")
    assert len(kept) > 1
    assert {path.name: path.stat().st_mtime_ns for path in (tmp_path / "r0" / "blocks").iterdir()} == kept
    assert here.save(tmp_path / "r0") == made
    assert not (here.folder / VICTIM / "view").exists()
    assert [path.name for path in (here.folder / VICTIM / "run").iterdir()] == []


def test_a_victim_that_wrote_since_the_save_was_broken_off_is_read_again(here: Here, tmp_path: Path) -> None:
    """It wrote to blocks that were marked already, so the archive looks like one of the same data."""

    class Breaks(SilentProgressListener):
        def on_progress(self, resource: str, progress: ResyncProgress) -> None:
            if "verifying" in resource:
                raise InterruptedError

    def written(text: bytes) -> None:
        with (here.folder / VICTIM / "disk").open("r+b") as disk:
            disk.seek(here.torn.own.runs[0][0] * 4096)
            disk.write(text)

    with pytest.raises(InterruptedError):
        here.save(tmp_path / "r0", watch=Breaks())
    written(b"since")
    with pytest.raises(SaveFailedError, match=r"Nothing was discarded\.\n  next: type the same command again"):
        here.save(tmp_path / "r0")
    here.save(tmp_path / "r0")
    assert b"since" in b"".join(Archive.open(tmp_path / "r0").read_chunks())
    written(b"again")
    with pytest.raises(SaveFailedError, match="next: name another place for the archive"):
        here.save(tmp_path / "r0")


def test_the_whole_device_and_the_survivors_rest(here: Here, tmp_path: Path) -> None:
    made = here.save(tmp_path / "r0", evolve(here.request, whole=True))
    assert (made.data_sha256, made.base_sha256) == tuple(
        hashlib.sha256(part).hexdigest() for part in (here.torn.victim, b"")
    )
    target = tmp_path / "image"
    target.write_bytes(bytes(made.size))
    from orchestrator.subjects.splitbrain.restore_image import restore_victim_image

    assert restore_victim_image(Archive.open(tmp_path / "r0"), target, lambda *_: None)
    assert target.read_bytes() == here.torn.victim


@pytest.mark.parametrize(
    ("node", "file", "old", "new", "words"),
    [
        (SURVIVOR, "proc-drbd", "cs:StandAlone", "cs:Connected", "is Connected here"),
        (SURVIVOR, "gi", "33333", "33344", "identifiers are"),
        (VICTIM, "gi", "11111", "11144", "identifiers are"),
        (VICTIM, "proc-drbd", "", PROC.format(oos=4), "is StandAlone here"),
    ],
)
def test_a_node_that_is_not_what_was_looked_at(
    here: Here, tmp_path: Path, node: str, file: str, old: str, new: str, words: str
) -> None:
    path = here.folder / node / file
    path.write_text(path.read_text().replace(old, new) if old else new)
    with pytest.raises(RefusedError, match=words) as refused:
        here.save(tmp_path / "r0")
    assert refused.value.refused.rule == "save-before-discard"
    assert not (here.folder / SURVIVOR / "calls").exists() or "connect r0" not in here.calls(SURVIVOR)


def test_a_survivor_whose_link_was_never_healed_only_disconnects(here: Here, tmp_path: Path) -> None:
    """It still waits for its peer, which is Down: to give up waiting writes the bitmap, too."""
    path = here.folder / SURVIVOR / "proc-drbd"
    path.write_text(path.read_text().replace("cs:StandAlone", "cs:WFConnection"))
    made = here.save(tmp_path / "r0")
    assert made.survivor.extents == here.torn.theirs
    calls = here.calls(SURVIVOR)
    assert "disconnect r0" in calls
    assert "connect r0" not in calls
    assert "cs:StandAlone" in path.read_text()


def test_a_bitmap_that_was_not_written_down_is_noticed(here: Here, tmp_path: Path) -> None:
    path = here.folder / SURVIVOR / "proc-drbd"
    path.write_text(PROC.format(oos=here.torn.theirs.size_kib + 4))
    with pytest.raises(SaveFailedError, match="the bitmap was not written down"):
        here.save(tmp_path / "r0")


def test_a_disk_that_reads_differently_the_second_time_is_noticed(here: Here, tmp_path: Path) -> None:
    class Flips(SilentProgressListener):
        def show_message(self, text: str) -> None:
            self.armed = True

        def on_progress(self, resource: str, progress: ResyncProgress) -> None:
            if "saving" in resource and progress.left == 0:
                disk = here.folder / VICTIM / "disk"
                first = here.torn.saved.runs[0][0] * 4096
                image = bytearray(disk.read_bytes())
                image[first] ^= 1
                disk.write_bytes(image)

    with pytest.raises(SaveFailedError, match="a second read on nas02"):
        here.save(tmp_path / "r0", watch=Flips())
    assert not (tmp_path / "r0").exists()


# -- the survivor's file system ----------------------------------------------------------------------------------------


def test_it_stands_still_while_the_bitmap_is_written_and_no_longer(here: Here, tmp_path: Path) -> None:
    here.save(tmp_path / "r0", evolve(here.request, mount="/srv/x"))
    done = [line for line in here.calls(SURVIVOR) if "iptables" not in line and line != "--version"]
    assert done == ["fsfreeze -f /srv/x", "connect r0", "disconnect r0", "fsfreeze -u /srv/x", "-- --force dump-md r0"]
    assert {path.name for path in (here.folder / SURVIVOR / "run").iterdir()} == LEFT_BY_FREEZE


def test_one_that_cannot_be_frozen_is_not_flushed(here: Here, tmp_path: Path) -> None:
    (here.folder / SURVIVOR / "unfreezable").touch()
    with pytest.raises(SaveFailedError, match="Operation not supported"):
        here.save(tmp_path / "r0", evolve(here.request, mount="/srv/x"))
    assert "connect r0" not in here.calls(SURVIVOR)
    assert "fsfreeze -u /srv/x" not in here.calls(SURVIVOR), "whoever has frozen it may not want it thawed"


def test_a_freeze_that_comes_after_everybody_gave_up_thaws_itself(here: Here, tmp_path: Path) -> None:
    """fsfreeze waits in the kernel, deaf to kill. Until it has ended nobody else may begin a flush."""
    slow, run = here.folder / SURVIVOR / "slow", here.folder / SURVIVOR / "run"
    slow.touch()
    with pytest.raises(SaveFailedError, match=r"did not end in 10 s; when it does, it is undone"):
        here.save(tmp_path / "r0", evolve(here.request, mount="/srv/x"))
    assert not [line for line in here.calls(SURVIVOR) if "fsfreeze" in line]
    assert subprocess.run(["flock", "-n", str(run / "flush-r0.lock"), "true"]).returncode == 1
    slow.unlink()
    assert subprocess.run(["flock", "-w", "30", str(run / "flush-r0.lock"), "true"]).returncode == 0, "it has ended"
    assert [line for line in here.calls(SURVIVOR) if "fsfreeze" in line] == ["fsfreeze -f /srv/x", "fsfreeze -u /srv/x"]
    assert {path.name for path in run.iterdir()} == LEFT_BY_FREEZE
    assert here.save(tmp_path / "r0", evolve(here.request, mount="/srv/x")).survivor.extents == here.torn.theirs


# -- whose it is -------------------------------------------------------------------------------------------------------


def test_another_resources_lists_are_left_alone(here: Here, tmp_path: Path) -> None:
    others = {"extents-r0.x:0123", "extents-r1:0123", "dump-r0.x.gz", "hash-r0.x.sum"}
    for node in (VICTIM, SURVIVOR):
        (here.folder / node / "run").mkdir()
        for name in others:
            (here.folder / node / "run" / name).touch()
    here.save(tmp_path / "r0")
    assert {path.name for path in (here.folder / VICTIM / "run").iterdir()} == others


@pytest.mark.parametrize("node", [VICTIM, SURVIVOR])
def test_a_lost_lease_ends_it_before_anything_is_touched(here: Here, tmp_path: Path, node: str) -> None:
    with pytest.raises(SaveFailedError, match="the lease was lost"):
        here.save(tmp_path / "r0", evolve(here.request, leases=((node, "somebody", 7),)))
    calls = here.calls(node) if (here.folder / node / "calls").exists() else []
    assert not [line for line in calls if line.startswith(("apply-al", "connect", "disconnect", "-- --force"))]
