"""`up` changes nothing on a node that `plan` has not shown, and `uninstall` leaves nothing behind but the files.

Each test begins with what the one before has left. Keys that only reach the supervisors' copy of cluster.toml, or only
one file, change together. Where one node serves, a first quota waits for a move, which test_quotas.py shows.
"""

import re
import shlex

import pytest
from attrs import evolve

from fixtures.lab.layout import CLIENT
from tests.lab import working_day_support as day
from tests.lab.cluster import N1, N2
from tests.lab.kinds import in_both_layouts

pytestmark = [in_both_layouts, pytest.mark.timeout(1800)]

STATE_OF_NODE = """
find /etc /usr/local/bin /usr/local/sbin /usr/local/lib -maxdepth 5 \\( -path /etc/lvm/archive -o -path /etc/lvm/backup \\
    -o -path '/usr/local/lib/orchestrate/*' -o -name __pycache__ -o -name applied -o -name orchestrate.modules.conf \\) -prune \\
    -o -type f -printf '%p %m %U %s %T@\\n' -o -type l -printf '%p %l\\n'
systemctl list-units --plain --no-legend --state=active 'orchestrate-*' | cut -d ' ' -f 1
grep . /sys/block/ubd?/queue/write_cache
cd /srv/files && for top in *; do getfacl -n "$top" | tr '\\n' ' '; echo; done
cat .orchestrate/quotas
"""
BOTH, ONE = day.BOTH_SERVE, day.ONE_SERVES


def state_of(pair):
    return {f"{node}: {line}" for node, said in pair.both(STATE_OF_NODE).items() for line in said.splitlines()}


def intents(pair):
    return (pair.folder / "orchestrate/linux-nas/journal.jsonl").read_text().count('"kind":"intent"')


def plan_and_apply(pair, told, *, needs_consent=False):
    """`told`: a part of what both `plan` and `up` say."""
    before, journalled = state_of(pair), intents(pair)
    plan = pair.run("plan", "--json")
    assert plan.code == 10, plan
    changes = plan.json()["changes"]
    assert told in " ".join(one["what"] for one in changes), plan.out
    assert any(one["needs_consent"] for one in changes) == needs_consent, changes
    if needs_consent:
        assert "orchestrate up --yes" in pair.up(code=3).err
        assert state_of(pair) == before
    said = pair.up(*["--yes"] * needs_consent, timeout=1200)
    assert (told in said.out, "warning" in said.err) == (True, False), said
    assert (state_of(pair) != before, intents(pair) > journalled) == (True, True)
    after = pair.run("plan")
    assert after.code == 0, after


def set_keys(pair, tables):
    """`tables`: the lines that each table gets. They replace those with the same key."""
    text = pair.at.read_text()
    for table, lines in tables.items():
        text += "" if f"[{table}]\n" in text else f"\n[{table}]\n"
        head, _, rest = text.partition(f"[{table}]\n")
        body, tail = re.split(r"(?m)(?=^\[)|\Z", rest, maxsplit=1)
        for line in lines:
            body = re.sub(rf"(?m)^{line.partition(' ')[0]} = .*\n", "", body) + f"{line}\n" * ("=" in line)
        text = f"{head}[{table}]\n{body}{tail}"
    pair.at.write_text(text)


def keys(name, told, tables, *, needs_consent=False, only=(BOTH, ONE)):
    return pytest.param(tables, told, needs_consent, only, id=name)


KEYS = (
    keys(
        "supervisors",
        "`policy` in [supervise] becomes",
        {
            "supervise": ['policy = "observe"', "rehearse = false", "flaps = 5", 'update_hours = "01:00-02:00"'],
            "supervise.alerts": ["repeat = 3600"],
            "smart": ['self_test = "off"'],
        },
    ),
    keys("new share", "The share sales is new.", {"share.sales": ['write = ["anna"]']}),
    keys("guests", "Guests may now read sales.", {"share.sales": ['guests = "read"']}, needs_consent=True),
    keys("fewer rights", "Guests may no longer use sales.", {"share.sales": ["guests"]}, needs_consent=True),
    keys("quota", "The quota of sales is 100.0 MiB.", {"share.sales": ['quota = "100M"']}, only=(BOTH,)),
    keys(
        "larger quota",
        "The quota of sales grows from 100.0 MiB to 200.0 MiB.",
        {"share.sales": ['quota = "200M"']},
        only=(BOTH,),
    ),
    keys("samba", "Samba's settings", {"samba": ["lost_client_seconds = 300", "announce = false", "streams = true"]}),
    keys("announcer", "announce", {"samba": ["announce = true"]}),
    keys("no sync", "A power cut can undo changes", {"share.sales": ["sync = false"]}, needs_consent=True),
    keys(
        "versions", "What is older is deleted.", {"versions": ["keep_days = 7", "recycle_days = 7"]}, needs_consent=True
    ),
    keys(
        "drbd",
        "DRBD's resource r0",
        {"resource.r0": ["ping_timeout = 40"], "resource.r0.resync": ['c_max_rate = "1G"']},
    ),
    keys("gfs2", "cached", {"filesystem.files": ["cached_files = 9000"]}, only=(BOTH,)),
    keys("corosync", "corosync.conf", {"corosync": ["token = 6000"]}, only=(BOTH,)),
    keys("service", "[service.files.check]", {"service.files.check": ["grace = 90"]}, only=(ONE,)),
    keys("export", "The export /srv/files/out is new.", {"export.out": ['path = "out"', 'write = ["10.99.0.0/24"]']}),
)


@pytest.mark.parametrize(("tables", "told", "needs_consent", "only"), KEYS)
def test_a_changed_key_is_in_the_plan(finished, tables, told, needs_consent, only):
    if finished.layout not in only:
        pytest.skip("this layout has no such key")
    set_keys(finished, tables)
    plan_and_apply(finished, told, needs_consent=needs_consent)


def test_a_renamed_share_keeps_its_files(finished):
    day.smbclient(finished, evolve(finished.anna, share="sales"), ["put cluster.toml offer.txt"])
    finished.edit("[share.sales]", "[share.orders]")
    plan_and_apply(finished, "The share sales is now called orders", needs_consent=True)
    assert "offer.txt" in day.smbclient(finished, evolve(finished.anna, share="orders"), ["ls"])


def part(name, script, *, only=(BOTH, ONE)):
    return pytest.param(script, only, id=name)


def remove_unit(unit):
    return f"systemctl disable --now {unit}; rm /etc/systemd/system/{unit}.service; systemctl daemon-reload"


PARTS = (
    part("write-through", "echo 'write back' >/sys/block/ubdb/queue/write_cache", only=(BOTH,)),
    part("flusher", remove_unit("orchestrate-flusher")),
    part("announcer", remove_unit("orchestrate-announce")),
    part("cache limit", remove_unit("orchestrate-gfs2-cache"), only=(BOTH,)),
    part("connections", remove_unit("orchestrate-connections-10.99.0.50"), only=(ONE,)),
    part("closed Samba", "rm /etc/samba/orchestrate.closed.conf"),
    part("held updates", "rm /etc/apt/apt.conf.d/52orchestrate"),
    part("account", "sed -i '/^anna:/d' /etc/passwd"),
    part("top folder", "chmod 777 /srv/files/sales"),
    part("quotas", "rm /srv/files/.orchestrate/quotas", only=(BOTH,)),
    part("fence program", "rm /usr/local/sbin/orchestrate-fence"),
    part("DRBD's helper", "rm /usr/local/sbin/orchestrate-drbdadm"),
    part("shares' file", "rm /etc/samba/orchestrate.conf"),
    part("exports' file", "rm /etc/exports.d/orchestrate.exports"),
    part("guard of versions", remove_unit("orchestrate-versions")),
    part("hand-over", "rm /etc/systemd/system/orchestrate-hand-over.service; systemctl daemon-reload"),
    part("supervisor", remove_unit("orchestrate-node")),
)


@pytest.mark.parametrize(("script", "only"), PARTS)
def test_a_part_that_was_removed_by_hand_is_in_the_plan(finished, script, only):
    if finished.layout not in only:
        pytest.skip("this layout has no such part")
    finished.lab.run(finished.serving(), script, check=True, timeout=120)
    plan_and_apply(finished, "")


def test_an_idle_up_changes_nothing(finished):
    before, journalled = state_of(finished), intents(finished)
    assert "Nothing to do" in finished.up().out
    assert (state_of(finished), intents(finished)) == (before, journalled)


def test_after_uninstall_the_printed_commands_serve_the_files(finished):
    pair = finished
    pair.lab.power_off(CLIENT)
    advised = re.search(r"orchestrate (versions delete .*)", pair.run("uninstall", "--yes").err)[1]
    assert pair.run(*shlex.split(advised), "--yes").code == 0
    said = pair.run("uninstall", "--yes", timeout=1200)
    assert said.code == 0, said
    left = "find /etc /usr/local /var/lib /run -iname '*orchestrate*' -prune; grep -rl orchestrate-node /etc/passwd /etc/sudoers.d"
    assert pair.both(f"({left}) 2>/dev/null") == dict.fromkeys((N1, N2), "/var/lib/orchestrate\n")
    for node in (N1, N2):
        pair.lab.run(node, "drbdadm up all", check=True)
    pair.lab.run(N1, "sh -e", stdin="\n".join(re.findall(r"(?m)^  (\S.*)", said.out)), check=True, timeout=300)
    serve = (
        "echo 'include = /etc/samba/former-shares.conf' >>/etc/samba/smb.conf && "
        f"printf '%s\\n' {day.PASSWORD} {day.PASSWORD} | smbpasswd -s -a {day.USER} && systemctl start smbd"
    )
    pair.lab.run(N1, serve, check=True, timeout=120)
    assert "offer.txt" in day.smbclient(pair, day.Server(("10.99.0.11",), "orders"), ["ls", "put cluster.toml new.txt"])
