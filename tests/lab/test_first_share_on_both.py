"""The quick form of the tutorial in which both serve: the servers have their packages already, and root logs in."""

import pytest

from fixtures.lab import LabSpec
from tests.lab.both_serve_support import PAGE, cut_the_power_of_a_writing_clients_node, is_spread, type_first_steps
from tests.lab.cluster import Cluster, booted, write_ssh_config
from tests.lab.office import keep_logs, until
from tests.lab.working_day_support import assert_few_flushes

pytestmark = pytest.mark.timeout(2400)


def test_init_up_and_user_add_make_a_share_that_outlasts_a_power_cut(tmp_path):
    with booted(tmp_path / "lab", LabSpec(flavour="full", memory=700, disk=256, used=True, client=True)) as lab:
        pair = Cluster(lab, tmp_path, at=tmp_path / "cluster.toml")
        write_ssh_config(lab, tmp_path, "10.99.0.11", "10.99.0.12")
        try:
            type_first_steps(pair, [step.replace("owner@", "root@").replace("$ sudo ", "$ ") for step in PAGE])
            until(lambda: is_spread(pair), "each node has an address")
            assert_few_flushes(pair, per_small_file=25, per_mib=5)
            cut_the_power_of_a_writing_clients_node(pair)
        finally:
            keep_logs(pair)
