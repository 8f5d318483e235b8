"""The first `up` on blank servers is killed twice, and both servers reboot each time."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lab.cluster import N1, N2
from tests.lab.tutorial_support import BOTH_SERVE, ONE_SERVES, blank_office, steps, type_line, type_step
from tests.lab.versions_support import run_well

pytestmark = pytest.mark.timeout(2400)


def interrupt_up_and_reboot(pair, condition):
    """As soon as this shell command succeeds on the first node."""
    with ThreadPoolExecutor() as threads:
        typed = threads.submit(type_line, pair, "", "echo $$ >up.pid; orchestrate up --no-wait", {})
        try:
            pair.lab.run(N1, f"until {condition}; do sleep 0.5; done", timeout=900, check=True)
        finally:
            assert not typed.done(), typed.result()
            os.killpg(int((pair.folder / "up.pid").read_text()), signal.SIGKILL)
        list(threads.map(pair.lab.reboot, (N1, N2)))


@pytest.mark.parametrize("page", [BOTH_SERVE, ONE_SERVES])
def test_the_same_command_goes_on(tmp_path, page):
    with blank_office(tmp_path, "256M") as pair:
        type_step(pair, steps(page)[0], patiently=False)
        interrupt_up_and_reboot(pair, "[ -e /etc/drbd.d/r0.res ]")
        interrupt_up_and_reboot(pair, "grep -qs ro:Primary /proc/drbd")
        type_step(pair, "".join(steps(page)[1:4]), patiently=False)
        run_well(pair, "up")
        assert "UpToDate/UpToDate" in pair.sh(N1, "cat /proc/drbd")
