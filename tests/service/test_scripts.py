"""What a node runs for a service, on this machine's kernel: an address that moves between two hosts, and who uses a
folder."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time

import pytest

from orchestrator.text.read_shell_scripts import read_scripts
from tests.service.scripts_support import SCRIPT, run

ADDRESS = "10.99.0.50"
needs_network = pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(shutil.which, ("ip", "ping"))), reason="it needs root, ip and ping"
)


class Host:
    """A network namespace with one interface on the common network."""

    def __init__(self, name, switch, number):
        self.name = name
        run("ip", "netns", "add", name)
        run("ip", "-n", switch, "link", "add", f"v{number}", "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "-n", switch, "link", "set", f"v{number}", "master", "br0", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "-n", name, "addr", "add", f"10.99.0.1{number}/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")

    def call(self, words, code=0):
        """A function of the far-side script, in this host's network."""
        return run("ip", "netns", "exec", self.name, "sh", "-c", f"{SCRIPT}\n{words}", code=code)

    @property
    def mac(self):
        return run("ip", "-n", self.name, "-o", "link", "show", "eth0").partition("link/ether ")[2].split()[0]


@pytest.fixture
def hosts():
    """A client and two nodes on one switch."""
    names = [f"orchestrate-{os.getpid()}-{name}" for name in ("switch", "client", "one", "other")]
    try:
        run("ip", "netns", "add", names[0])
        run("ip", "-n", names[0], "link", "add", "br0", "type", "bridge")
        run("ip", "-n", names[0], "link", "set", "br0", "up")
        yield [Host(name, names[0], number) for number, name in enumerate(names[1:], 1)]
    finally:
        for name in names:
            subprocess.run(["ip", "netns", "del", name], capture_output=True)


@needs_network
def test_clients_are_told_where_the_address_is_now(hosts):
    client, one, other = hosts
    one.call(f"add_address {ADDRESS}/24 -")
    assert f"address {ADDRESS}/24 eth0" in one.call(f"look_address {ADDRESS} -")
    run("ip", "netns", "exec", client.name, "ping", "-q", "-c", "1", ADDRESS)

    def neighbour():
        return run("ip", "-n", client.name, "neigh", "show", ADDRESS)

    assert one.mac in neighbour()
    one.call(f"remove_address {ADDRESS} -")
    assert one.call(f"look_address {ADDRESS} -").split() == ["interface", "eth0"]
    other.call(f"add_address {ADDRESS}/24 -")
    deadline = time.monotonic() + 5  # a kernel keeps what it has just learnt for a second
    while other.mac not in neighbour():
        assert time.monotonic() < deadline, neighbour()


@needs_network
def test_an_address_of_no_network_is_refused(hosts):
    assert "no interface of this node is in the network of 192.0.2.50/24" in hosts[1].call(
        "add_address 192.0.2.50/24 -", code=1
    )
    assert hosts[1].call("look_address 192.0.2.50 -") == ""


@needs_network
def test_a_link_without_carrier_is_seen_and_gets_no_address(hosts):
    _, one, other = hosts
    one.call(f"add_address {ADDRESS}/24 -")
    probe = f'{read_scripts("subjects/service/look_signs.sh")}\nsign=; link_sign {ADDRESS} -; echo "$sign"'
    assert one.call(probe).strip() == "link eth0 with the address"
    for host, port in ((one, "v2"), (other, "v3")):
        run("ip", "-n", host.name.rpartition("-")[0] + "-switch", "link", "set", port, "down")
        host.call("await 5 lacks_carrier eth0")
        assert "no-carrier eth0" in host.call(f"look_address {ADDRESS} -")
    assert one.call(probe).strip() == "link eth0 with the address no-carrier"
    assert "eth0 has no carrier" in other.call(f"add_address {ADDRESS}/24 -", code=1)


@needs_network
def test_an_ipv6_address_that_the_other_node_still_had_is_added_anew(hosts):
    _, one, other = hosts
    add = "add_address 2001:db8::50/64 eth0"
    one.call(add)
    assert "dadfailed" in other.call(f"{add}; look_address 2001:db8::50 eth0")
    one.call("remove_address 2001:db8::50 -")
    assert "tentative" not in other.call(f"{add} && look_address 2001:db8::50 eth0")


@needs_network
def test_another_address_of_the_same_network_stays(hosts):
    one = hosts[1]
    one.call("for all in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$all/promote_secondaries; done")
    said = one.call(
        "add_address 192.0.2.50/24 eth0; ip addr add 192.0.2.51/24 dev eth0; remove_address 192.0.2.50 -; ip -o addr "
        "show"
    )
    assert ("192.0.2.50" in said, "192.0.2.51" in said) == (False, True)


@needs_network
def test_a_kernel_that_would_announce_another_address_is_seen(hosts):
    said = hosts[1].call(
        f"echo 2 >/proc/sys/net/ipv4/conf/all/arp_announce; have() {{ false; }}; look_address {ADDRESS} -"
    )
    assert "unannounced" in said


@pytest.mark.parametrize(
    ("version", "option"), [("arping from iputils 20221126", "-s"), ("arping: invalid option -- 'V'", "-S")]
)
def test_each_arping_is_told_to_send_from_the_address(tmp_path, version, option):
    arping = f'arping() {{ if [ "$1" = -V ]; then echo "{version}"; else echo "$*" >{tmp_path}/sent; fi; }}'
    run("sh", "-c", f"{SCRIPT}\n{arping}; tell_neighbours {ADDRESS} eth0; wait")
    assert f" {option} {ADDRESS} " in (tmp_path / "sent").read_text()


def test_a_unit_that_starts_at_boot_by_its_real_name_or_by_a_socket_is_found(tmp_path):
    wants = tmp_path / "multi-user.target.wants"
    wants.mkdir()
    for name in ("mariadb.service", "mariadb.socket", "cron.service"):
        (tmp_path / name).touch()
        (wants / name).symlink_to(tmp_path / name)
    (tmp_path / "mysql.service").symlink_to("mariadb.service")
    said = run(
        "sh",
        "-c",
        SCRIPT.replace("/etc/systemd/system", str(tmp_path)) + "\nother_starters mysql.service; echo $more_units",
    )
    assert said.split() == [f"{wants}/mariadb.service", f"{wants}/mariadb.socket"]


def test_who_uses_a_folder_is_named_with_the_file(tmp_path):
    file = tmp_path / "letter"
    file.write_text("Dear")
    with file.open(), subprocess.Popen([sys.executable, "-c", "input()"], cwd=tmp_path, stdin=subprocess.PIPE) as child:
        said = run("sh", "-c", f"{SCRIPT}\nusers_in {tmp_path}")
        child.stdin.close()
    assert f"process {os.getpid()} (" in said
    assert f"uses {file}" in said
    assert f"process {child.pid} (" in said
    assert "; process" not in run("sh", "-c", f"{SCRIPT}\nusers_in {tmp_path}")


@pytest.mark.skipif(os.geteuid() != 0 or shutil.which("losetup") is None, reason="it needs root and loop devices")
def test_a_file_system_is_made_once_mounted_and_let_go_by_whoever_uses_it(tmp_path):
    disk, minor, where = tmp_path / "disk", 1000 + os.getpid() % 1000, tmp_path / "at"
    with disk.open("wb") as file:
        file.truncate(32 << 20)
    try:
        loop = run("losetup", "-f", "--show", str(disk)).strip()
    except AssertionError as error:
        pytest.skip(f"no loop device: {error}")
    device = f"/dev/drbd{minor}"
    alone = f"{SCRIPT}\nis_primary() {{ :; }}; is_suspended() {{ return 1; }}"
    look = f"look_service x {minor} {loop} {where} - -"

    def call(words, code=0):
        """In mounts of its own; `device` stands for one of DRBD."""
        return run("unshare", "-m", "sh", "-c", f"{alone}\n{words}", code=code)

    try:
        run("cp", "-a", loop, device)
        assert "blank" in call(look)
        call(f"make_file_system {minor} ext4 512")
        assert {"TYPE=ext4", "USAGE=filesystem"} <= set(call(look).split())
        assert "no longer blank" in call(f"make_file_system {minor} ext4 512", code=76)
        assert "is not mounted" in call(f"start_units /dev/drbd{minor} {where} web", code=76)
        mounted = f"mount_service {minor} {where} noatime /dev/drbd{minor} && "
        assert f"mounted ext4 {device}" in call(f"{mounted}{look}")
        busy = (
            f"cd {where} && {{ sleep 20 & user=$!; cd /; }}; unmount_service {where}; code=$?; kill $user; exit $code"
        )
        assert f"(sleep) uses {where}" in call(f"{mounted}{busy}", code=1)
        assert "mounted" not in call(f"{mounted}unmount_service {where} && {look}")
    finally:
        run("losetup", "-d", loop)
        run("rm", "-f", device)


def test_nobody_is_switched_off_where_it_cannot_be_asked_whether_he_serves(tmp_path):
    """Without `ping` a node that serves clients was taken for a silent one, and what they had written since was
    lost."""
    script = SCRIPT.replace("/usr/local/sbin/orchestrate-fence", "echo fenced")
    alone = f"PATH={tmp_path}"
    assert "ping is not installed" in run("sh", "-c", f"{script}\n{alone}; fence_lost nas01 r0 192.0.2.50", code=76)
    assert run("sh", "-c", f"{script}\n{alone}; fence_lost nas01 r0") == "fenced --node nas01\n"
    silent = "ping() { return 1; }; fence_lost nas01 r0 192.0.2.50"
    assert run("sh", "-c", f"{script}\n{silent}") == "fenced --node nas01 192.0.2.50\n"


def test_the_copy_is_marked_as_old_if_the_lost_node_wakes_up_while_it_is_switched_off():
    script = SCRIPT.replace("/usr/local/sbin/orchestrate-fence", "woke")
    stubs = "woke() { return 76; }; ping() { return 1; }; adm=echo"
    assert run("sh", "-c", f"{script}\n{stubs}; fence_lost nas01 r0 192.0.2.50", code=76) == "outdate r0\n"


V1 = "12:perf_event:/\n9:blkio:{0}\n1:name=systemd:{0}\n"
V2 = "0::{0}\n"


@pytest.mark.parametrize("version", [V1, V2], ids=["v1, as on RHEL 8", "v2"])
@pytest.mark.parametrize(
    ("group", "somebody"),
    [
        ("/user.slice/user-0.slice/session-3.scope", True),
        ("/system.slice/sshd.service", True),
        ("/system.slice/smb.service", False),
        ("/system.slice/cron.service", True),
        ("/system.slice/backup.service", True),
        ("/system.slice/docker-4f.scope", True),
        ("/init.scope", False),
    ],
)
def test_a_process_that_is_not_of_its_units_and_uses_the_folder_keeps_the_service_running(
    tmp_path, version, group, somebody
):
    process = tmp_path / "4711"
    process.mkdir()
    (process / "cwd").symlink_to("/srv/files")
    (process / "comm").write_text("bash\n")
    (process / "cgroup").write_text(version.format(group))
    (tmp_path / "mounts").write_text("/dev/drbd1 /srv/files ext4 rw 0 0\n")
    (tmp_path / "uptime").write_text("46.05 15.23\n")
    script = SCRIPT.replace("/proc/", f"{tmp_path}/")
    said = run(
        "sh",
        "-c",
        f"{script}\nsystemctl() {{ echo systemctl $*; }}; stop_units /srv/files smb.service",
        code=int(somebody),
    )
    assert ("process 4711 (bash) uses /srv/files" in said, "systemctl stop" in said) == (somebody, not somebody)


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_a_node_without_the_program_ip_does_not_have_the_address(tmp_path, shell):
    """Each shell has words of its own for a program that is missing, and they were taken for an address."""
    assert "address " not in run(shutil.which(shell), "-c", f"{SCRIPT}\nPATH={tmp_path}; look_address {ADDRESS} -")


@pytest.mark.parametrize(
    ("step", "version", "seconds"),
    [
        ("fence_silent", "ping from iputils 20221126", "0.1"),
        ("fence_silent", "ping utility, iputils-s20180629", "1"),  # it would take 0.1 for 0, and wait for ever
        ("fence_lost", "ping from iputils 20221126", "1"),
    ],
)
def test_only_the_address_of_a_node_that_drbd_freezes_is_asked_briefly(tmp_path, step, version, seconds):
    script = SCRIPT.replace("/usr/local/sbin/orchestrate-fence", "echo fenced")
    ping = f'ping() {{ if [ "$1" = -V ]; then echo "{version}"; else echo "$*" >{tmp_path}/sent; false; fi; }}'
    assert run("sh", "-c", f"{script}\n{ping}; {step} nas01 r0 192.0.2.50").startswith("fenced")
    assert f" -W {seconds} " in (tmp_path / "sent").read_text()
