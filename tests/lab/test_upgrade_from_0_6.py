"""A pair that the last release has set up serves through `up`, and takes over with the same steps afterwards."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.bench.watching import program_of_commit
from tests.lab import kinds
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2, booted
from tests.lab.office import until
from tests.lab.smb_client import writing_to

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]
RELEASE = "376e8dcc"
DAEMONS = "systemctl show -p InvocationID smbd ctdb dlm corosync"
JOURNAL = "find /var/lib -name journal.jsonl -exec cat {} +"


def writing(pair):
    return writing_to(pair.lab, "10.99.0.50", "files", f"{day.USER}%{day.PASSWORD}")


def wait_for_rest(pair):
    until(lambda: pair.is_serving() and "serves after" in pair.run("status").out, "the pair is ready", 3)


def take_over(pair):
    """Returns the survivor's steps, and the client's pause."""
    wait_for_rest(pair)
    lost = pair.serving()
    (survivor,) = {N1, N2} - {lost}
    before = set(pair.sh(survivor, JOURNAL).splitlines())
    with writing(pair) as client:
        pair.lab.power_off(lost)

    def steps():
        entries = (
            json.loads(one.partition(" ")[2]) for one in pair.sh(survivor, JOURNAL).splitlines() if one not in before
        )
        return [one["row"] for one in entries if one["kind"] == "intent"]

    until(steps, "the survivor's supervisor has acted", 1)  # where both serve, the clients do not wait for that
    taken = steps()
    pair.lab.power_on(lost)
    return taken, client.longest


@pytest.mark.parametrize("made", [kinds.BOTH_SERVE, kinds.ONE_SERVES], ids=lambda made: made.name)
def test_it_serves_through_the_upgrade_and_takes_over_as_before(tmp_path, made):
    if subprocess.run(["git", "cat-file", "-e", RELEASE], cwd=Path(__file__).parent, capture_output=True).returncode:
        pytest.skip(f"this checkout lacks the commit {RELEASE}")
    with booted(tmp_path / "lab", made.spec) as lab:
        pair = made.pair(lab, tmp_path)
        new, pair.program = pair.program, program_of_commit(RELEASE, tmp_path / "release")
        made.set_up(pair)
        old_steps, old_pause = take_over(pair)
        wait_for_rest(pair)
        daemons, pair.program = pair.both(DAEMONS), new
        with writing(pair) as client:
            print(day.type_and_succeed(pair, "orchestrate up --apply-config"))
        assert (client.logins, pair.both(DAEMONS), pair.run("plan").code) == (1, daemons, 0)
        assert len(pair.run("versions", "list", "--json").json()["versions"]) == 1
        steps, pause = take_over(pair)
        print(f"pauses: {client.longest:.1f} s in the upgrade; take-over {old_pause:.1f} s before, {pause:.1f} s after")
        assert steps == old_steps
