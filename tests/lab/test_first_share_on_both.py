"""Both nodes serve: `up`, a take-over by the supervisors, and the recovery from a split brain. Each test begins with
what the one before has left. The servers have their packages already, and root logs in."""

import re

import pytest

from fixtures.lab import LabSpec
from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.both_serve_support import PAGE, cut_the_power_of_a_writing_clients_node, is_spread, type_first_steps
from tests.lab.cluster import N1, N2, Cluster, booted, write_ssh_config
from tests.lab.office import until
from tests.lab.task_pages import type_here

pytestmark = pytest.mark.timeout(2400)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("both")
    with booted(folder / "lab", LabSpec(flavour="full", memory=700, disk=256, used=True, client=True)) as lab:
        write_ssh_config(lab, folder, "10.99.0.11", "10.99.0.12")
        yield Cluster(lab, folder, at=folder / "cluster.toml", is_at_home=True)


def test_init_up_and_user_add_make_a_share_on_both_nodes(pair):
    type_first_steps(pair, [step.replace("owner@", "root@").replace("$ sudo ", "$ ") for step in PAGE])
    until(lambda: is_spread(pair), "each node has an address", 1)
    day.assert_few_flushes(pair, per_small_file=25, per_mib=5)


def test_a_power_cut_is_taken_over_and_the_supervisors_bring_the_node_back(pair):
    cut_the_power_of_a_writing_clients_node(pair)
    pair.lab.up()
    until(lambda: is_spread(pair), "each node has an address", 1)
    assert "ds:UpToDate/UpToDate" in pair.sh(N1, "cat /proc/drbd")


def test_the_typed_advice_ends_a_split_brain_with_the_files_of_both_nodes(pair):
    pair.lab.power_off(CLIENT)
    day.split(pair, lambda node: pair.lab.run(node, f"echo only on {node} >/mnt/files/of-{node}", check=True))
    plan = type_here(pair, "orchestrate recover-splitbrain r0 --plan")
    assert (plan.code, f"of-{N2}" in plan.out) == (10, True), plan
    said = day.type_and_succeed(pair, re.search(rf"orchestrate .*--victim {N2} .*", plan.out)[0])
    day.type_and_succeed(pair, re.search(r"orchestrate .*splitbrain put-back .*", said)[0] + " --yes")
    until(lambda: is_spread(pair), "each node has an address", 1)
    for address in day.ADDRESSES[day.BOTH_SERVE]:
        read = day.smbclient(pair, day.Server((address,)), [f"get of-{N1} -", f"get of-{N2} -", "get hello -"])
        assert (f"only on {N1}\nonly on {N2}\n" in read, "PRETTY_NAME" in read) == (True, True), read
