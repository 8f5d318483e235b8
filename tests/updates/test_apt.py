"""Updates with Debian's own apt and dpkg, in a container that has a package source of its own."""

import re
from types import SimpleNamespace

import anyio
import pytest
from attrs import evolve

from orchestrator.errors import ConfigError, StepFailedError
from orchestrator.subjects.updates.apt import download_updates, install_updates, look_for_held_updates, look_for_updates
from states.subjects.updates.plan import NodeUpdates, nodes_to_update, refuse_updates
from tests.support.container_transport import ContainerTransport
from tests.support.containers import started

NODE = "linux-nas01"
OFFER = r"""
mkdir -p /srv/debs "/tmp/$1/DEBIAN" && cd /srv/debs
printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: lab\nDescription: a test\n%b' "$1" "$2" "$3" >"/tmp/$1/DEBIAN/control"
printf '#!/bin/sh\n%s\n' "$4" >"/tmp/$1/DEBIAN/postinst" && chmod 755 "/tmp/$1/DEBIAN/postinst"
dpkg-deb -Znone -b "/tmp/$1" "$1.deb"
for deb in *.deb; do
    dpkg-deb -f $deb
    printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $deb "$(stat -c %s $deb)" "$(sha256sum <$deb)"
done >Packages
printf 'Label: %s\nVersion: %s\nSuite: stable-security\nDate: %s\nSHA256:\n %.64s %s Packages\n' \
    "$5" "$6" "$(date -Ru)" "$(sha256sum <Packages)" "$(stat -c %s Packages)" >Release
rm -f /var/lib/apt/lists/_srv*
echo 'deb [trusted=yes] file:/srv/debs ./' >/etc/apt/sources.list
"""
pytestmark = pytest.mark.timeout(1800)  # on a fresh machine it builds the image, beside the other tests


@pytest.fixture
def node(tmp_path):
    """It has `tool` and `old-tool` in version 1."""
    with started(tmp_path, (NODE,), flavour="office-blank") as (machine,):

        def offer(name, version, fields="", script="true", source=("Debian-Security", "13")):
            machine.run(OFFER, name, version, fields, script, *source, check=True)

        offer("tool", "1")
        offer("old-tool", "1")
        machine.run("dpkg -i /srv/debs/*.deb", check=True)
        config = SimpleNamespace(cluster=SimpleNamespace(wants_drbd_9=False))
        remote = SimpleNamespace(
            transport=ContainerTransport([machine]), expected_resources=lambda _: (), config=config
        )
        yield SimpleNamespace(
            offer=offer,
            run=machine.run,
            look=lambda: anyio.run(look_for_updates, remote, NODE),
            look_at_held=lambda: anyio.run(look_for_held_updates, remote, NODE, ("tool",)),
            download=lambda: anyio.run(download_updates, remote, NODE, print),
            install=lambda updates: anyio.run(install_updates, remote, updates, print),
        )


def test_new_packages_come_and_none_is_removed(node):
    node.offer("new-kernel", "7", script="touch /run/reboot-required")
    node.offer("tool", "1:2+deb13u1", "Depends: new-kernel\n")
    node.offer("old-tool", "2", "Conflicts: sudo\n")
    found = node.look()
    assert found == NodeUpdates(NODE, {"new-kernel": "7", "tool": "1:2+deb13u1"}, kept_back=1)
    node.download()
    assert node.run("dpkg-query -W tool").stdout == "tool\t1\n"
    assert node.install(found) is True
    assert node.look() == NodeUpdates(NODE, kept_back=1, reboot_due=True)


def test_at_night_only_a_held_package_comes_and_only_as_automatic_updates_would_bring_it(node):
    def leave_out(*patterns):
        entries = "".join(f'"{one}";' for one in patterns)
        node.run('echo "$1" >/etc/apt/apt.conf.d/held', f"Unattended-Upgrade::Package-Blacklist {{{entries}}};")

    leave_out("tool$")
    node.offer("old-tool", "2")
    assert node.look_at_held() == NodeUpdates(NODE)
    node.offer("library", "2")
    for source in (("Debian", "14"), ("Debian Backports", "13"), ("Debian", "13-updates")):
        node.offer("tool", "1:2+deb13u1", "Depends: library\n", source=source)
        with pytest.raises(StepFailedError, match=f"would come from {':'.join(source)}/"):
            node.look_at_held()
    node.offer("library", "2")
    for owners in ("tool$", "lib"):
        leave_out("tool$", owners)
        with pytest.raises(StepFailedError, match="your own Unattended-Upgrade::Package-Blacklist"):
            node.look_at_held()
    leave_out("tool$", "old-")
    found = node.look_at_held()
    assert (found.new, found.only) == ({"library": "2", "tool": "1:2+deb13u1"}, ("tool=1:2+deb13u1",))
    node.install(found)
    assert node.look().new == {"old-tool": "2"}


def test_a_package_that_fails_is_named_and_keeps_the_next_run_from_stopping_a_node(node):
    node.offer("tool", "2", script="exit 1")
    with pytest.raises(StepFailedError, match=r"could not install the updates.\n  seen: .*tool"):
        node.install(node.look())
    refused = refuse_updates([node.look()], ())
    assert (refused.rule, refused.evidence.endswith(": tool")) == ("packages-installed", True)


def test_a_source_that_cannot_be_reached_is_not_taken_for_one_without_updates(node):
    node.run("echo 'deb http://127.0.0.1:9/debian trixie main' >/etc/apt/sources.list", check=True)
    node.run("echo 'Acquire::Retries 0;' >/etc/apt/apt.conf.d/no-retries", check=True)
    with pytest.raises(StepFailedError, match=r"could not look for updates.\n  seen: .*127.0.0.1:9"):
        node.look()
    node.run("rm /usr/bin/apt-get", check=True)
    with pytest.raises(ConfigError, match="has no apt-get"):
        node.look()


HOLD_LISTS = """python3 -c 'import fcntl, os
fcntl.lockf(os.open("/var/lib/apt/lists/lock", os.O_RDWR | os.O_CREAT), fcntl.LOCK_EX)
os.system(": >/tmp/begun; cat /tmp/go-on")'"""


@pytest.mark.parametrize(
    ("other", "left"),
    [(HOLD_LISTS, {"tool": "2"}), ("apt-get update && apt-get -y upgrade", {})],
    ids=["lists", "dpkg"],
)
def test_another_apt_is_waited_for(node, other, left):
    """Such as apt's daily job, or the installation of a run that was interrupted. It ends during the first pause."""
    node.offer("tool", "2", script=": >/tmp/begun; cat /tmp/go-on")
    node.run("printf '#!/bin/sh\\n: >/tmp/go-on; cat /tmp/ended' | install /dev/stdin /usr/local/bin/sleep", check=True)
    node.run(f"cd /tmp; mkfifo begun go-on ended; ({other}; : >ended) & cat begun", check=True)
    assert node.look() == NodeUpdates(NODE, left)


def test_a_full_boot_is_named_and_the_advice_finishes_the_installation(node):
    node.run("mkdir -p /tmp/kernel/boot && head -c 300000 /dev/zero >/tmp/kernel/boot/image", check=True)
    node.run("mount -t tmpfs -o size=4k none /boot", check=True)
    node.offer("kernel", "7")
    node.offer("tool", "2", "Depends: kernel\n")
    with pytest.raises(StepFailedError, match=r"seen: .*/boot/image.*No space left"):
        node.install(node.look())
    advice = re.search("`(sudo .*?)`", str(refuse_updates([node.look()], ())))[1]
    assert "No space left" in node.run("cat /var/log/orchestrate-updates.log").stdout, "a look keeps the log"
    node.run(f"umount /boot; {advice.replace('sudo ', '')} -y", check=True)
    assert node.run("dpkg --audit").stdout == ""


ONE, OTHER = (NodeUpdates(name, {"samba": "2"}, {"samba": "1", "ctdb": "1"}) for name in "ab")


def test_the_node_that_serves_comes_last_and_one_without_updates_is_left_alone():
    assert nodes_to_update([ONE, OTHER], ["a"], reboot=False) == [OTHER, ONE]
    done = evolve(OTHER, new={})
    assert nodes_to_update([ONE, done], ["a"], reboot=False) == [ONE]
    assert nodes_to_update([ONE, done], ["a"], reboot=True) == [done, ONE]


def test_a_samba_that_only_one_node_would_get_is_refused_where_both_serve():
    held, ahead = evolve(OTHER, new={}), evolve(OTHER, new={}, installed={"samba": "2", "ctdb": "1"})
    assert refuse_updates([ONE, held], "ab").evidence.startswith("a would have samba 2 and b would have samba 1")
    assert refuse_updates([ONE, held], ()) is None
    assert refuse_updates([ONE, ahead], "ab") is None
