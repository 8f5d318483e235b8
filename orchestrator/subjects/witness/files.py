"""The files that a node needs for the witness: the handler, its login there, the guard, and their units."""

from __future__ import annotations

import hashlib
import json
import shlex
from collections.abc import Sequence
from functools import cache

from orchestrator.config.on_node_paths import NODE_CONFIG
from orchestrator.config.sections import Config
from orchestrator.errors import ConfigError
from orchestrator.subjects.fencing.arbiter_driver import join_handler
from orchestrator.subjects.installation.archive import PackedFile, content_digest
from orchestrator.subjects.witness.section import WitnessSection
from orchestrator.text.read_shell_scripts import read_scripts
from states.model.distributions import full_systemd_unit_name
from states.model.installation import NodeLogin
from states.model.witness import WITHDRAW_SECONDS

# What runs on the witness. It is one line for each node in `authorized_keys`, so a node's key can do nothing else
# there.
#
# A round is an empty file below /tmp, and a node wins by renaming that file. So any file may be removed at any time.
# The name has the boot id in it, because a crash could undo the renaming. If another user has taken the name of the
# pair's folder, the folder gets a random ending. A round is never in two folders, so a change of folder only forgets
# it.


# For root, OpenWrt's Dropbear reads another file. The file may be a link, as on Proxmox.
FIND_KEYS = (
    "IFS=; k=$HOME/.ssh/authorized_keys; "
    "[ -e /etc/openwrt_release ] && [ -O /etc/dropbear ] && [ -x /usr/sbin/dropbear ] && k=/etc/dropbear/authorized_keys; "
    "[ -L $k ] && { k=$(readlink -f $k) || exit; }"
)
# Dropbear keeps the backslash before a quote, and the login shell may be csh. So the script has no quotes, and no exclamation mark.
ANSWER_SCRIPT = (
    "set -f; umask 077; d=/tmp/orchestrate-witness-@PAIR@; set -- $SSH_ORIGINAL_COMMAND; IFS=; "
    "unfit() { echo unfit the witness $@; exit 1; }; "
    "enter() { set +f; for c in $d $d.*; do set -f; "
    "cd -P $c 2>/dev/null && [ -O . ] && [ x${PWD##*/} = x${c##*/} ] && return; done; return 1; }; "
    "b=$({ cat /proc/sys/kernel/random/boot_id || sysctl -n kern.boottime; } 2>/dev/null | tr -cd a-f0-9); "
    "r=$b.$(echo $2 | tr -cd a-z0-9); "
    "[ ${#b} -gt 8 ] || unfit has no boot id; "
    "mkdir $d 2>/dev/null; enter || { mktemp -d $d.XXXXXX >/dev/null 2>&1; enter; } || unfit cannot make $d; "
    "case $1 in "
    "open) set +f; { rm -f ./*; touch $r.open; } 2>/dev/null || unfit cannot write to $c;; "
    "show) { touch .$$ && mv .$$ .$$.moved && rm -f .$$.moved; } 2>/dev/null || unfit cannot write to $c;; "
    "take) mv $r.open $r.by-@NODE@ 2>/dev/null;; "
    f"forget) {FIND_KEYS}; grep -v $d $k >$k.$$; [ $? -lt 2 ] && mv $k.$$ $k; cd /; rm -rf $c; exit;; "
    "esac; "
    "s=gone; "
    "if [ -e $r.open ]; then s=open; touch -c $r.open; "
    "elif [ -e $r.by-@NODE@ ]; then s=won; elif [ -e $r.by-@PEER@ ]; then s=lost; fi; "
    "w=; [ -e /conf/config.xml ] && w=rewrites-keys; "  # pfSense and OPNsense
    "echo round $s $b $w"
)
OPTIONS = "no-port-forwarding,no-agent-forwarding,no-X11-forwarding,no-pty"
"""Dropbear before 2022.82 does not know `restrict`."""

ADMIT_SCRIPT = """\
umask 077
{find_keys}
keys=$k
mkdir -p "${{keys%/*}}" && touch "$keys" || exit
{{ grep -v -F {old} "$keys" || [ $? = 1 ]; }} >"$keys.$$" && printf '%s\\n' {lines} >>"$keys.$$" && mv "$keys.$$" "$keys" && sync
"""


def authorized_lines(logins: Sequence[NodeLogin]) -> list[str]:
    """One for each of the two nodes. Its key is also its name on the witness, so many pairs can share one login."""
    names = [hashlib.sha256(one.public_key.encode()).hexdigest()[:12] for one in logins]
    script = ANSWER_SCRIPT.replace("@PAIR@", "".join(name[:8] for name in sorted(names)))
    scripts = (script.replace("@NODE@", own).replace("@PEER@", peer) for own, peer in (names, names[::-1]))
    return [
        f"{OPTIONS},command=\"sh -c '{text}'\" {login.public_key} orchestrate@{login.node}"
        for login, text in zip(logins, scripts, strict=True)
    ]


def admit_script(logins: Sequence[NodeLogin]) -> str:
    """Replaces the lines of these keys. Every other line stays."""
    old = " ".join(f"-e {shlex.quote(one.public_key)}" for one in logins)
    return ADMIT_SCRIPT.format(find_keys=FIND_KEYS, old=old, lines=shlex.join(authorized_lines(logins)))


LOGIN = """\
# Written by orchestrate up.
Host witness
HostName {address}
Port {port}
User {user}
HostKeyAlias witness
UserKnownHostsFile {folder}/witness_hosts
StrictHostKeyChecking yes
UpdateHostKeys no
CheckHostIP no
IdentityFile {folder}/key
IdentitiesOnly yes
BatchMode yes
ConnectTimeout 5
ServerAliveInterval 2
LogLevel ERROR
"""


def witness_of(config: Config) -> WitnessSection:
    """Raises ConfigError if there is none."""
    if config.witness is None:
        raise ConfigError(f"{config.path} has no [witness]")
    return config.witness


def handler_text(config: Config) -> str:
    """The text of orchestrate-fence."""
    resources = shlex.quote(" ".join(filter(config.needs_tickets, config.resource)))
    settings = f"WITNESSED={resources} TRY_SECONDS={witness_of(config).interval}\n"
    return join_handler("subjects/witness/round.sh", "subjects/witness/handler.sh", settings=settings)


def login_files(config: Config, host_key: str) -> list[PackedFile]:
    """The same on both nodes."""
    witness = witness_of(config)
    address = witness.address_on_nodes or witness.address
    login = LOGIN.format(address=address, port=witness.port, user=witness.user, folder=NODE_CONFIG.parent)
    return [
        PackedFile("witness.ssh", login.encode(), 0o600),
        PackedFile("witness_hosts", f"witness {host_key}\n".encode(), 0o600),
        _own_file("orchestrate-witness.service"),
    ]


def enrolment_digest(config: Config, logins_digest: str) -> str:
    """It changes with the witness, with what runs there, and with the keys of the nodes."""
    parts = (content_digest(login_files(config, "")), ANSWER_SCRIPT, str(witness_of(config).interval), logins_digest)
    return hashlib.sha256(" ".join(parts).encode()).hexdigest()[:16]


def guard_files(config: Config, node: str) -> list[PackedFile]:
    """The guard of one node, and what it guards."""
    witness = witness_of(config)
    services = [
        {
            "resource": one.resource,
            "minor": config.minor_of(one.resource, node),
            "address": one.address.partition("/")[0],
            "units": list(map(full_systemd_unit_name, one.units)),
        }
        for one in config.service.values()
    ]
    settings = {
        "watchdog": witness.watchdog,
        "watchdog_seconds": witness.watchdog_timeout,
        "withdraw_seconds": WITHDRAW_SECONDS,
        "services": services,
    }
    return [
        _own_file("guard.py", "guard/__main__.py"),
        *(_own_file(name, f"guard/orchestrator/subjects/witness/{name}") for name in ("guests.py", "watchdog.py")),
        PackedFile("guard.json", json.dumps(settings, indent=1).encode()),
        _own_file("orchestrate-guard.service"),
    ]


def guard_digest(config: Config, node: str) -> str:
    """Of `guard_files`."""
    return content_digest(guard_files(config, node))


@cache
def _own_file(name: str, packed_as: str = "") -> PackedFile:
    return PackedFile(packed_as or name, read_scripts(f"subjects/witness/{name}").encode())
