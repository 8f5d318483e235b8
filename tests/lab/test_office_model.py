"""The model of the office on real kernels. ORCHESTRATE_OFFICE_STEPS chooses its length, and ORCHESTRATE_OFFICE_SEED its story."""

import os
import random
import re
from functools import partial
from itertools import count

import pytest

from fixtures.clients.office_model import ADMINISTRATOR, PASSWORD, USERS
from fixtures.clients.office_model_of_pair import PairModel
from orchestrator.subjects.versions.paths import format_time
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts
from tests.lab.office import until
from tests.office.guards_support import wait_for_guards

pytestmark = [in_both_layouts, pytest.mark.long, pytest.mark.timeout(6 * 3600)]
STEPS = int(os.environ.get("ORCHESTRATE_OFFICE_STEPS", "200"))
SEED = os.environ.get("ORCHESTRATE_OFFICE_SEED", "")
MORE = f"""
[share.public]
guests = "write"

[backup]
repository = "/srv/backup/nas"
password = "a-word-9"
node = "{N2}"
at = []
"""


class LabOffice:
    share, folder = "files", "/srv/files/files"

    def __init__(self, pair):
        self.pair, self.enter, self.addresses = pair, pair.lab.network.enter(), day.ADDRESSES[pair.layout]
        self._node, self._marks = N1 if pair.both_serve else pair.serving(), count()

    def change_share(self, name, quota_mib):
        text = re.sub(r"(?m)^quota = .*\n", "", self.pair.at.read_text())
        lines = f"[share.{name}]\n" + f'quota = "{quota_mib}M"\n' * bool(quota_mib)
        self.pair.at.write_text(text.replace(f"[share.{self.share}]\n", lines))
        self.share = name
        if "orchestrate move files" in day.type_and_succeed(self.pair, "orchestrate up --yes"):
            day.type_and_succeed(self.pair, "orchestrate move files && orchestrate up")
            self._node = self.pair.serving()

    def add_user(self, name):
        day.type_and_succeed(self.pair, f"echo {PASSWORD} | orchestrate user add --password-stdin {name}")

    def on_node(self, script):
        return self.pair.lab.run(self._node, script, check=True, timeout=300).stdout

    def type(self, *words):
        said = self.pair.run(*words, "--json", timeout=600)
        assert said.code == 2 or said.out, said
        return None if said.code == 2 else said.json()

    def take_version(self):
        day.take_version(self.pair)

    def delete_version(self, at):
        self.type("versions", "delete", format_time(at), "--yes")

    def versions(self):
        def is_mounted():
            return (
                self.on_node("grep -c ' /run/orchestrate-versions/files/@GMT[^/ ]* ' /proc/mounts; true")
                == f"{len(listed)}\n"
            )

        listed = [one["at"] for one in self.type("versions", "list")["versions"]]
        until(is_mounted, "the versions are mounted", 0.5)
        return listed

    def catch_up(self, close):
        runs = (partial(self.pair.sh, node) for node in ((N1, N2) if self.pair.both_serve else (self._node,)))
        wait_for_guards(dict(zip(self.addresses, runs, strict=True)), close, f"mark{next(self._marks)}")


def test_nothing_is_opened_and_nothing_is_lost(finished):
    rows = (f"{name},{PASSWORD},{'admins' * (name == ADMINISTRATOR)}\n" for name in (*USERS[1:], ADMINISTRATOR))
    (finished.folder / "users.csv").write_text(f"user,password,groups\n{''.join(rows)}")
    day.type_and_succeed(finished, "orchestrate user add --yes --from users.csv")
    day.type_and_succeed(finished, f"echo {PASSWORD} | orchestrate user password --password-stdin {USERS[0]}")
    finished.lab.run(N2, "mount --mkdir -t tmpfs none /srv/backup", check=True)
    finished.apply(MORE)
    office = LabOffice(finished)
    model = PairModel(office, random.Random(f"{finished.layout}{SEED}"), owner=office)
    try:
        model.run(STEPS)
    finally:
        print(*model.story, sep="\n")
