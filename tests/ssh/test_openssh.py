"""Nodes are reached the way `ssh NODE` reaches them: with a cluster.toml and a ~/.ssh of the test's own."""

from __future__ import annotations

import getpass
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from fixtures.sshd import LOCALHOST, Sshd, make_key
from orchestrator.config import load
from orchestrator.errors import ConfigError
from orchestrator.ssh import ASKED
from orchestrator.ssh.connection_settings import Identity, Target
from orchestrator.transport import CommandExited, TransportFailure
from tests.ssh.helpers import not_sent, sh, until
from tests.ssh.home import CLUSTER, Home, add_to, keygen, way

pytestmark = pytest.mark.anyio
NewSshd = Callable[..., Sshd]
YES = CommandExited(0, b"yes\n", b"")


# -- the way ---------------------------------------------------------------------------------------------------------


async def test_an_alias_with_lines_that_asyncssh_refuses(home: Home, sshd: Sshd) -> None:
    home.write(
        "config",
        f"""
# Tom's file
Host nas other # Tom's
  HostName={LOCALHOST} # the lab
  ConnectTimeout 1m
  RekeyLimit nonsense
  KexAlgorithms no-such-algorithm
  Port = {sshd.port}
  IdentityFile "{sshd.client_key}"
  UserKnownHostsFile /no/such/file {sshd.known_hosts} # two
Host *
  HostName 192.0.2.1
  Port 1
""",
    )
    assert await home.says() == YES


async def test_without_a_configuration_the_defaults_are_as_before(home: Home, sshd: Sshd) -> None:
    home.write("known_hosts", sshd.known_line())
    home.write("id_ed25519", sshd.client_key.read_text())
    async with home.nodes(address=LOCALHOST) as nodes:
        not_sent(await nodes.run(sh("true")), TransportFailure.UNREACHABLE, f"root@{LOCALHOST}:22")
    home.write("config", f"Port {sshd.port}\n")
    assert await home.says(address=LOCALHOST) == YES


async def test_what_cluster_toml_writes_goes_first(home: Home, sshd: Sshd, tmp_path: Path) -> None:
    other = make_key(tmp_path / "other")
    wrong = f"User stranger\nIdentityFile {other}\nUserKnownHostsFile /dev/null\nProxyCommand false\n"
    home.write("config", f"Host nas\nHostName {LOCALHOST}\nPort {sshd.port}\n{wrong}")
    ssh = f'user = "{sshd.user}"\nkey = "{sshd.client_key}"\nknown_hosts = "{sshd.known_hosts}"\nproxy_command = ""'
    assert await home.says(ssh) == YES
    not_sent(
        await home.says(ssh.replace("user", "#")), TransportFailure.AUTHENTICATION, f"stranger@{LOCALHOST}:{sshd.port}"
    )
    not_sent(await home.says(ssh.replace("proxy", "#")), TransportFailure.UNREACHABLE, "'false' ended with 1")
    not_sent(await home.says(ssh.replace("known", "#")), TransportFailure.HOST_KEY, "/dev/null")
    not_sent(await home.says(ssh.replace("key =", "#")), TransportFailure.AUTHENTICATION, "refused our key")


def test_an_alias_is_no_address_for_drbd(home: Home) -> None:
    path = home.folder / "cluster.toml"
    path.write_text(CLUSTER.format(ssh="", address="nas").replace('replication_address = "10.0.0.1"', ""))
    with pytest.raises(ConfigError, match=r"replication_address.*an IPv4 address was expected, found 'nas'"):
        load(path)


async def test_include_in_the_order_of_names(home: Home, sshd: Sshd, tmp_path: Path) -> None:
    home.write("config", "Host n?s\nInclude conf.d/*.conf\nHost *\nPort 1\n")
    home.write("conf.d/1.conf", f"Port {sshd.port}\n")
    home.write("conf.d/2.conf", f"Port 2\nInclude {home.folder / '.ssh' / 'deeper'}\n")  # the blank ends the name
    (tmp_path / "etc" / "ssh_config").write_text("Include more\n")
    (tmp_path / "etc" / "more").write_text(way(sshd, "*").replace("Port", "#"))
    assert await home.says() == YES


async def test_match(home: Home, sshd: Sshd) -> None:
    home.write(
        "config",
        "\n".join(
            (
                'Match originalhost nas exec "exit 1"',
                "Port 1",
                "Match !host nas",
                "Port 2",
                "Match all",
                f"User {sshd.user}",
                f"Match host nas user {sshd.user}",
                f"Port {sshd.port}",
                way(sshd).replace("Port", "#"),
            )
        ),
    )
    assert await home.says() == YES


async def test_a_condition_that_is_not_known_is_named_if_it_fails(home: Home, sshd: Sshd) -> None:
    path = home.write("config", f"Match sessiontype shell\nPort 1\n{way(sshd)}")
    assert await home.says() == YES
    path.write_text(f"Match sessiontype shell\nPort {sshd.port}\n{way(sshd).replace('Port', '#')}")
    not_sent(
        await home.says(),
        TransportFailure.UNREACHABLE,
        f"{path} line 1 is not used, because of its condition 'sessiontype'",
    )


@pytest.mark.parametrize("line", ["Port many", 'IdentityFile "half', "IdentitiesOnly perhaps", "Include config"])
async def test_a_line_that_ssh_refuses_too_is_named(home: Home, sshd: Sshd, line: str) -> None:
    path = home.write("config", f"{way(sshd, 'other')}Host nas\n{line}\n")
    words = "too many files" if "Include" in line else "line 7"
    not_sent(await home.says(), TransportFailure.UNREACHABLE, f"{path}", words)


async def test_through_jump_hosts(home: Home, new_sshd: NewSshd) -> None:
    first, second, node = new_sshd(), new_sshd(), new_sshd()
    hosts = way(node, "nas", f"ProxyJump {first.user}@first,second"), way(first, "first"), way(second, "second")
    home.write("config", "".join((*hosts, "Host *\nProxyJump first\n")))
    async with home.nodes() as nodes:
        assert await nodes.run(sh("echo yes")) == YES
        assert [server.log().count("Accepted publickey") for server in (first, second, node)] == [1, 1, 1]
        assert first.sessions()
    await until(lambda: not (first.sessions() or second.sessions() or node.sessions()), "nothing is left")


async def test_a_jump_host_that_fails_is_named(home: Home, new_sshd: NewSshd) -> None:
    jump, node = new_sshd(), new_sshd()
    home.write("config", way(node, "nas", "ProxyJump jump") + way(jump, "jump"))
    jump.change_host_key()
    not_sent(await home.says(), TransportFailure.HOST_KEY, "a, through its jump host", "host key of jump has CHANGED")
    jump.down()
    not_sent(await home.says(), TransportFailure.UNREACHABLE, "a, through its jump host", f"{LOCALHOST}:{jump.port}")


async def test_a_node_that_is_down_behind_a_jump_host(home: Home, new_sshd: NewSshd) -> None:
    jump, node = new_sshd(), new_sshd()
    home.write("config", way(node, "nas", "ProxyJump jump") + way(jump, "jump"))
    node.down()
    not_sent(await home.says(), TransportFailure.UNREACHABLE, f"a ({node.user}@{LOCALHOST}:{node.port})", "refused")
    await until(lambda: not jump.sessions(), "nothing is left")


async def test_through_a_command_with_the_names_of_a_later_file(home: Home, sshd: Sshd, tmp_path: Path) -> None:
    said, script = tmp_path / "said", tmp_path / "proxy"
    script.write_text(f"echo $* >'{said}'; echo no way >&2")
    home.write("config", f"Include proxy\nHost *\nProxyJump nowhere\n{way(sshd)}")
    home.write("proxy", f"ProxyCommand sh '{script}' %n %h %p %r\n")
    not_sent(await home.says(), TransportFailure.UNREACHABLE, "ended with 0: no way")
    assert said.read_text() == f"nas {LOCALHOST} {sshd.port} root\n"


# -- keys ------------------------------------------------------------------------------------------------------------


async def test_the_agent_and_then_the_default_keys(
    home: Home, sshd: Sshd, agent: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home.write("config", way(sshd).replace("IdentityFile", "#"))
    not_sent(await home.says(), TransportFailure.AUTHENTICATION, "no private key", "id_ed25519", "ssh-keygen")
    monkeypatch.setenv("SSH_AUTH_SOCK", str(agent))
    add_to(agent, sshd.client_key)
    assert await home.says() == YES
    not_sent(await home.says("agent = false"), TransportFailure.AUTHENTICATION, "no private key")
    home.write("id_ed25519", sshd.client_key.read_text())
    assert await home.says("agent = false") == YES


async def test_the_agent_of_the_configuration(home: Home, sshd: Sshd, agent: Path, tmp_path: Path) -> None:
    other = make_key(tmp_path / "other")
    add_to(agent, sshd.client_key)
    text = way(sshd, "nas", f"IdentityAgent {agent}").replace(str(sshd.client_key), str(other))
    home.write("config", text)
    assert await home.says() == YES
    home.write("config", f"{text}IdentitiesOnly yes\n")
    not_sent(await home.says(), TransportFailure.AUTHENTICATION, "refused our key")
    home.write("config", f"{text}IdentitiesOnly yes\nIdentityFile {sshd.client_key}.pub\n")
    assert await home.says() == YES
    home.write("config", f"IdentityAgent none\n{text}")
    not_sent(await home.says(), TransportFailure.AUTHENTICATION, "refused our key")


@pytest.mark.parametrize("where", ["cluster.toml", "configuration", "default"])
async def test_a_key_with_a_passphrase(
    home: Home, new_sshd: NewSshd, agent: Path, monkeypatch: pytest.MonkeyPatch, where: str
) -> None:
    server = new_sshd()
    key = home.folder / ".ssh" / ("id_ed25519" if where == "default" else "mine")
    key.write_text(server.client_key.read_text())
    key.chmod(0o600)
    keygen("-p", "-P", "", "-N", "secret", "-f", key)
    text = way(server).replace("IdentityFile", "#")
    home.write("config", text + ('IdentityFile "%d/.ssh/mine"\n' if where == "configuration" else ""))
    ssh = f'key = "{key}"' if where == "cluster.toml" else ""
    not_sent(
        await home.says(ssh), TransportFailure.AUTHENTICATION, f"private key {key} has a passphrase", f"ssh-add {key}"
    )
    monkeypatch.setenv("SSH_AUTH_SOCK", str(agent))
    not_sent(await home.says(ssh), TransportFailure.AUTHENTICATION, f"ssh-add {key}")
    add_to(agent, server.client_key)
    assert await home.says(ssh) == YES


@pytest.mark.parametrize("where", ["beside the key", "CertificateFile", "CertificateFile, key in the agent"])
async def test_a_certificate(
    home: Home, new_sshd: NewSshd, agent: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, where: str
) -> None:
    authority, key = make_key(tmp_path / "authority"), make_key(tmp_path / "mine")
    server = new_sshd(f"TrustedUserCAKeys {authority}.pub")
    text = way(server).replace(str(server.client_key), str(key))
    home.write("config", text)
    not_sent(await home.says(), TransportFailure.AUTHENTICATION, "refused our key")
    keygen("-s", authority, "-I", "me", "-n", server.user, f"{key}.pub")
    if where != "beside the key":
        certificate = key.with_name("mine-cert.pub").rename(tmp_path / "certificate")
        if "agent" in where:
            add_to(agent, key)
            monkeypatch.setenv("SSH_AUTH_SOCK", str(agent))
            text = text.replace("IdentityFile", "#")
        home.write("config", f"{text}CertificateFile {certificate}\n")
    assert await home.says() == YES
    assert "ED25519-CERT" in server.log()


# -- host keys -------------------------------------------------------------------------------------------------------


async def test_hashed_names(home: Home, sshd: Sshd) -> None:
    known = home.write("known_hosts", sshd.known_line())
    keygen("-H", "-f", known)
    assert LOCALHOST not in known.read_text()
    home.write("config", way(sshd).replace("UserKnownHostsFile", "#"))
    assert await home.says() == YES


async def test_an_alias_for_the_host_key(home: Home, sshd: Sshd) -> None:
    key = sshd.host_key.with_suffix(".pub").read_text()
    home.write("known_hosts", f"storage {key}")
    text = way(sshd).replace("UserKnownHostsFile", "#")
    home.write("config", text)
    not_sent(
        await home.says(),
        TransportFailure.HOST_KEY,
        f"no entry for [{LOCALHOST}]:{sshd.port}",
        f"ssh {sshd.user}@nas true",
    )
    home.write("config", f"{text}HostKeyAlias storage\n")
    assert await home.says() == YES


async def test_a_certificate_of_the_host(home: Home, new_sshd: NewSshd, tmp_path: Path) -> None:
    authority = make_key(tmp_path / "authority")
    server = new_sshd(f"HostCertificate {tmp_path / 'sshd0' / 'host-cert.pub'}")
    keygen("-s", authority, "-I", "nas", "-h", "-n", LOCALHOST, f"{server.host_key}.pub")
    server.down()
    server.up()
    home.write("config", way(server).replace("UserKnownHostsFile", "#"))
    public = authority.with_suffix(".pub").read_text()
    home.write("known_hosts", f"@cert-authority [{LOCALHOST}]:{server.port} {public}")
    assert await home.says() == YES


# -- reading ---------------------------------------------------------------------------------------------------------


SAME = """
Host nas*.example.com !nas9.example.com
  HostName %h.invalid
Host "nas1" nas2   # two
  HostName %h.example.org
  User = admin
Host nas6
  HostName 10.6.6.6
Host *
  IdentityFile ~/.ssh/%r@%h
  IdentityFile "~/.ssh/with blank"
Match host *.example.org
  Port 2201
  ProxyCommand nc -X connect %h %p # no comment
Match originalhost nas5 user root
  ProxyJump me@one:22,two
  ProxyCommand ignored
Match originalhost nas6 exec "test %n:%h:'\\' = nas6:10.6.6.6:'\\'"
  Port 6
Match originalhost nas6 !exec "test %r = root"
  Port 7
Host nas7
  ProxyCommand none
  ProxyJump ignored
  HostKeyAlias seven
  User "quoted"
Host nas8
  Include eight
Host nas8 nas9
  User after-include
  UserKnownHostsFile ~/.ssh/a "~/.ssh/b c"
  IdentitiesOnly yes
Match final all
  Port 2299
"""


@pytest.mark.parametrize("host", [*(f"nas{number}" for number in range(1, 10)), "nas1.example.com", "nas9.example.com"])
def test_the_same_as_ssh_itself(home: Home, host: str) -> None:
    from orchestrator.ssh.openssh_config import resolve_hops

    path = home.write("config", SAME.replace("Include eight", f'Include "{home.folder}/.ssh/eight*"'))
    home.write("eight-2", "Port 82\nHost other\nUser wrong\n")
    home.write("eight-1", "Port 81\n")
    done = subprocess.run(["ssh", "-G", "-F", path, "-l", "root", host], capture_output=True, text=True, check=True)
    said: dict[str, list[str]] = {}
    for key, _, value in (line.partition(" ") for line in done.stdout.splitlines()):
        said.setdefault(key, []).append(value)
    *jumps, route = resolve_hops(Target("a", host, user="root", left_open=ASKED - {"user"}), Identity(()))
    ours = route.target
    assert (ours.address, ours.user, str(ours.port)) == (said["hostname"][0], said["user"][0], said["port"][0])
    assert (ours.proxy_command or "none") == said.get("proxycommand", ["none"])[0]
    assert len(jumps) == len([one for one in said.get("proxyjump", ["none"])[0].split(",") if one != "none"])
    assert ours.key_alias == said.get("hostkeyalias", [""])[0]
    names = {"~": str(home.folder), "%r": ours.user, "%h": ours.address}
    keys = [re.sub("~|%.", lambda found: names[found[0]], one) for one in said["identityfile"]]
    assert [str(one) for one in route.identity.keys] == keys


@pytest.mark.parametrize(
    ("text", "jump"),
    [
        ("jump", ("jump", 22)),
        ("me@jump:2222", ("jump", 2222)),
        ("ssh://me@jump:2222/", ("jump", 2222)),
        ("[2001:db8::1]:2222", ("2001:db8::1", 2222)),
        ("2001:db8::1", ("2001:db8::1", 22)),
    ],
)
def test_names_of_jump_hosts(home: Home, text: str, jump: tuple[str, int]) -> None:
    from orchestrator.ssh.openssh_config import resolve_hops

    home.write("config", f"Host nas\nProxyJump {text}\n")
    first, _ = resolve_hops(Target("a", "nas", left_open=ASKED), Identity(()))
    assert (first.target.address, first.target.port) == jump
    assert (first.target.user == "me") == ("me@" in text)


@pytest.mark.parametrize(
    "text",
    [
        "Match final all\nUser late\nHost nas\nUser early\n",
        "Match !final all\nUser first\nMatch final all\nUser late\nPort 99\n",
        "Host nas\nHostName real\nHost real\nUser again\nMatch final host other\nPort 99\n",
        "Host nas,other\nUser wrong\n",
        "Port ssh\n",
        'Match exec "test $(printf %%s 1) -eq 1"\nPort 99\n',
        'Match exec "test $(echo %%h%%0 | wc -c) -eq 5"\nPort 99\n',
        'Match exec "test ${NOT_SET:-1} -eq 1"\nPort 99\n',
    ],
    ids=[
        "final comes last",
        "not final",
        "Host in the second pass",
        "a comma",
        "a port by name",
        "a percent sign in a command",
        "tokens are expanded once",
        "a variable of the shell",
    ],
)
def test_user_and_port_are_those_of_ssh_itself(home: Home, text: str) -> None:
    from orchestrator.ssh.openssh_config import apply_ssh_config

    path = home.write("config", text)
    done = subprocess.run(["ssh", "-G", "-F", path, "nas"], capture_output=True, text=True, check=True)
    said = dict(line.split(" ", 1) for line in done.stdout.splitlines() if " " in line)
    found = apply_ssh_config(Target("nas", "nas", 22, getpass.getuser(), left_open=ASKED), Identity(())).target
    assert (found.user, found.port) == (said["user"], int(said["port"]))
