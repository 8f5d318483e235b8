"""Quotas in cluster.toml, and what `status` says about them."""

import pytest

from orchestrator.config.mount_options import mount_options
from orchestrator.errors import ConfigError
from orchestrator.subjects.quotas.on_node import calls
from orchestrator.subjects.samba.files import render_samba_conf
from states.subjects.quotas.problems import MountQuotas, QuotaUse, quota_problems
from tests.support.stack_cluster import loaded
from tests.users.pair_support import CLUSTER

PAIR = CLUSTER[: CLUSTER.index("[share.")] + 'address = "10.99.0.50/24"\n[share.hr]\n'


@pytest.mark.parametrize(
    ("more", "words"),
    [
        ('quota = "20 GB"', 'such as "500M"'),
        ('[quota]\nusers = {anna = "0"}', "quota.users.anna"),
        ('quota = "1G"\nprivate = true', "each_user"),
        ('quota = "1G"\npath = "."', "Name a folder"),
        ('quota = "1G"\n[share.inner]\npath = "hr/inner"', "the share inner reaches the same files"),
        ('quota = "1G"\n[export.hr]\nread = ["10.0.0.1"]', "the export hr reaches the same files"),
        ('quota = "1G"\noptions = {"Inherit Owner" = "yes"}', "Remove that option"),
    ],
)
def test_a_quota_that_would_not_hold_is_refused(tmp_path, more, words):
    with pytest.raises(ConfigError, match=words):
        loaded(tmp_path, PAIR + more)


@pytest.mark.parametrize(
    ("more", "counts", "inherits"),
    [("", False, False), ('quota = "1G"', True, True), ('[quota]\neach_user = "1G"', True, False)],
)
def test_only_a_pair_with_quotas_pays_for_them(tmp_path, more, counts, inherits):
    config = loaded(tmp_path, PAIR + more)
    assert ("usrquota" in mount_options(config, config.samba_service)) is counts
    assert ("inherit owner = unix only" in render_samba_conf(config)) is inherits


def test_the_owner_is_warned_before_a_limit_is_reached():
    uses = QuotaUse("share", "hr", 90, 100), QuotaUse("user", "anna", 89, 100), QuotaUse("share", "free", 500, 0)
    assert [one.about for one in quota_problems(MountQuotas("files", "ext4", is_counted=True, uses=uses))] == [
        "share hr"
    ]


@pytest.mark.parametrize(
    ("found", "advice"),
    [
        (MountQuotas("files", "ext4", is_enforced=False), "orchestrate move files"),
        (MountQuotas("files", "btrfs", is_enforced=False), "remove the quotas"),
        (MountQuotas("files", "gfs2"), "orchestrate up"),
    ],
)
def test_quotas_that_do_not_hold_have_a_way_on(found, advice):
    (problem,) = quota_problems(found)
    assert (problem.code, advice in str(problem.advice)) == ("quotas-off", True)


def test_letter_case_does_not_count_in_a_users_name(tmp_path):
    assert calls._uid_of("RoOt") == 0
    with pytest.raises(ConfigError, match="Anna is the same user"):
        loaded(tmp_path, f'{CLUSTER}[quota]\nusers = {{Anna = "1G", anna = "2G"}}\n')
