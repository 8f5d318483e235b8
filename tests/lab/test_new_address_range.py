"""The clients' network of a pair as `init` makes it gets other numbers, as the manual says."""

from __future__ import annotations

import re
import subprocess

import pytest

from tests.lab import working_day_support as day
from tests.lab.growing_office_support import typed
from tests.lab.kinds import in_both_layouts
from tests.support.manual import manual_text

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
OLD, NEW = re.compile(r"10\.99\.0\.(?=\d\d)"), "10.96.0."
"""The lab's BMCs stay at 10.99.0.1."""


def renumber(pair, layout):
    section = manual_text("upkeep.md").partition("### A new address range")[2].partition("\n#")[0]
    lines = re.findall(r"^ {7}(\S.*?)(?: +# on (\S+))?$", section, re.MULTILINE)
    day.smbclient(pair, day.Server(day.ADDRESSES[layout]), [f"put {day.local_file(pair, 3)} letter"])
    subprocess.run([*pair.lab.network.enter(), "ip", "addr", "add", f"{NEW}1/24", "dev", "mgmt"], check=True)
    for path in (pair.folder / ".ssh/config", pair.lab.config_path.parent / "known_hosts"):
        path.write_text(path.read_text() + OLD.sub(NEW, path.read_text()))
    pair.at.write_text(OLD.sub(NEW, pair.at.read_text()))
    for line, node in lines:
        if not node:
            typed(pair, line)
        elif " del " in line:  # the lab logs in at that address, and needs it for the answer
            typed(
                pair,
                f"ssh -F .ssh/config {OLD.sub(NEW, line.split()[3][:-3])} '{line} && ip route add 10.99.0.1 dev vec0'",
            )
        else:
            pair.lab.run(node, line, check=True)
    typed(pair, "orchestrate move files" if layout == day.ONE_SERVES else "orchestrate move --from linux-nas01")
    for address in day.ADDRESSES[layout]:
        day.smbclient(pair, day.Server((OLD.sub(NEW, address),)), ["get letter back", "put back again"])
    assert "10.99.0.5" not in typed(pair, "orchestrate status")


@in_both_layouts
def test_the_pair_serves_in_the_new_range(own_copy):
    renumber(own_copy, own_copy.layout)
