"""The decisions of the unit that limits GFS2's locks, with made-up slabs and real file locks."""

import subprocess

import pytest

from orchestrator.text.read_shell_scripts import read_scripts

STAND_INS = """
node=a other_node=b most_files=5000 mounts=$PWD/top RUN=$PWD RUNTIME_DIRECTORY=$PWD SLABS=$PWD GFS2=$PWD/gfs2 MOUNTS=$PWD/mounts
mkdir -p top gfs2/one/device dlm_lkb dlm_rsb gfs2_inode 'gfs2_glock(aspace)'
echo "device $PWD/top gfs2 rw 0 0" >mounts; echo 0 >gfs2/one/device/ro; echo 2000000 >gfs2/one/device/size
files=0 shared=0 only_theirs=0 deleted=0 versions=0 rgrps=0
write_slabs() {
    local resources=$((2 * (files + only_theirs) + deleted + rgrps))
    echo $((resources + 2 * shared)) >dlm_lkb/objects; echo $resources >dlm_rsb/objects
    echo $((files + versions)) >gfs2_inode/objects; echo $((files + versions + deleted)) >'gfs2_glock(aspace)/objects'
}
written_mib() { echo "0 0 0 0 0 0 $(($1 * 2048)) 0" >gfs2/one/device/stat; }
stat() { echo $((free_mib * 256)) 4096; }
drop_caches() { echo own >>done; : >dropped; }
pause() {
    if rm top/${REQUEST}a 2>/dev/null; then echo other >>done; shared=0 only_theirs=0; fi
    if rm dropped 2>/dev/null; then only_theirs=$((only_theirs + shared)) shared=0 files=0 deleted=0 versions=0; fi
    write_slabs
}
"""


def drops(folder, situation):
    """Whose caches are emptied in three turns."""
    turns = "write_slabs; : >done; for turn in 1 2 3; do rests_until=0 room_due=0; measure; keep_limit; free_reservations; done"
    script = "\n".join((read_scripts("subjects/gfs2/cache_limit.sh"), STAND_INS, situation, turns))
    assert not subprocess.run(["bash", "-c", script], cwd=folder, capture_output=True, timeout=100).stderr
    return (folder / "done").read_text().split()


@pytest.mark.parametrize(
    ("situation", "wanted"),
    [
        ("files=200000", []),
        ("files=4000 shared=4000", []),
        ("files=100 versions=100000", []),
        ("files=16000 shared=16000", ["other"]),
        ("only_theirs=16000", ["other"]),
        ("files=100000 shared=1000", ["own"]),
        ("deleted=1000000", ["own"]),
        ("only_theirs=16000 versions=100000", ["own", "other"]),
        ("files=12000 rgrps=6000; echo 26000000000 >gfs2/one/device/size", ["other"]),
        ("files=12000 rgrps=6000 ANSWER_SECONDS=0; echo 26000000000 >gfs2/one/device/size", []),
        ("files=12000; : >top/${REQUEST}b", ["own"]),
    ],
)
def test_only_what_slows_a_take_over_is_dropped(tmp_path, situation, wanted):
    assert drops(tmp_path, situation) == wanted
    assert not list((tmp_path / "top").iterdir())


@pytest.mark.parametrize(
    ("situation", "wanted"),
    [
        ("files=2000 free_mib=300; written_mib 40", ["own"]),
        ("files=200000 free_mib=50000; written_mib 90000", ["own"]),
        ("files=200000 free_mib=500000; written_mib 90000", []),
        ("files=200000 free_mib=5000; written_mib 2", []),
        ("files=100 free_mib=1; written_mib 700", []),
        ("files=2000 free_mib=300 written_at_look=99999 written_at_drop=99999; written_mib 40", ["own"]),
        ("files=2000 free_mib=300; written_mib 40; exec 5<top; flock 5", []),
    ],
)
def test_files_are_dropped_if_their_reservations_could_take_half_of_the_free_room(tmp_path, situation, wanted):
    assert drops(tmp_path, situation) == wanted


@pytest.mark.parametrize("freeze", ["exec 5<top; flock 5", "exec 5>freeze.lock; flock 5", "echo 1 >gfs2/one/freeze"])
def test_nothing_is_dropped_from_before_a_freeze_until_its_end(tmp_path, freeze):
    assert drops(tmp_path, f"files=1000000 shared=16000; : >top/${{REQUEST}}b; {freeze}") == []
    assert int((tmp_path / "recovery-seconds").read_text()) > 100
    assert not (tmp_path / "busy").exists()
