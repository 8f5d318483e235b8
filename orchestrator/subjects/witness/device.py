"""What runs on the witness. It is one line for each node in `authorized_keys`, so a node's key can do nothing else there.

A round is an empty file below /tmp, and a node wins by renaming that file. So any file may be removed at any time. The
name has the boot id in it, because a crash could undo the renaming. If another user has taken the name of the pair's
folder, the folder gets a random ending. A round is never in two folders, so a change of folder only forgets it.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Sequence

from states.subjects.installation.facts import NodeLogin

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
