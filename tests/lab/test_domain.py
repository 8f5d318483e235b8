"""The office joins a domain, and its nodes take over from each other while the controller is silent."""

from __future__ import annotations

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from fixtures.domain_controller import PASSWORD, DomainController, smbclient_with_ticket
from fixtures.lab import LabSpec
from tests.domain.domain_support import SHARE, TEAM
from tests.lab.cluster import N1, N2, Cluster, booted
from tests.lab.office import PATIENCE_SECONDS, keep_logs, until
from tests.support.containers import started

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]

CHANGES = {
    'units = ["smbd"]': f'units = ["app"]\n[samba]\nname = "FILES"\n{SHARE}',
    "minor = 1": "minor = 1\nping_timeout = 100",  # other labs run beside this one
}
APP_WITH_A_NUMBER_FOR_EACH_NODE = """
useradd -r -u "8$(hostname | tr -cd 0-9)" -g nogroup app
printf '[Service]\\nUser=app\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/app.service
"""


@pytest.fixture
def office(tmp_path):
    with (
        booted(tmp_path / "lab", LabSpec(flavour="office", disk=128)) as lab,
        started(tmp_path, ("dc", "client"), flavour="office", network=lab.network) as (machine, client),
        ThreadPoolExecutor() as pool,
    ):
        pair, controller = Cluster(lab, tmp_path, CHANGES), DomainController(machine)
        provided = pool.submit(controller.provision)
        try:
            pair.both(APP_WITH_A_NUMBER_FOR_EACH_NODE + controller.use_dns_script)
            pair.up(timeout=2 * PATIENCE_SECONDS)
            provided.result()
            controller.log_in(client, "anna")
            yield pair, controller, client
        finally:
            keep_logs(pair)


def test_a_user_of_the_domain_reads_an_own_file_before_and_after_a_take_over(office):
    pair, controller, client = office

    def reads():
        return "ID=debian" in smbclient_with_ticket(client, "anna", TEAM, "get own -", "10.99.0.50")

    join = [*pair.program, "-c", pair.config(), "domain", "join", "--password-stdin", "--json"]
    joined = subprocess.run(join, input=PASSWORD.encode(), stdout=subprocess.PIPE, check=True)
    assert json.loads(joined.stdout)["warnings"] == []
    until(lambda: "putting file" in smbclient_with_ticket(client, "anna", TEAM, "put /etc/os-release own"), "a write")
    pair.lab.run(N1, "chmod 600 /srv/files/team/own && sync", check=True)
    assert reads()

    codes = {one["code"] for one in pair.run("check", "--json").json()}
    assert "account-number-differs" in codes
    assert not [code for code in codes if "domain" in code or code in ("not-joined", "samba-settings-differ")]

    until(lambda: " serves after" in pair.run("status").out, "a node would take over")
    controller.set_silent(True)
    pair.lab.power_off(N1)
    until(reads, f"anna reads her file from {N2}", pause_seconds=1)
