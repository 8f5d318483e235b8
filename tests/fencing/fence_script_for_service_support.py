"""The set-up that `test_fence_script_for_service.py` shares with other tests."""

from __future__ import annotations

import os

from tests.fencing.fence_script_support import VICTIM, Fence, until

AGENT = """#!/bin/sh
case $(cat) in
*action=off*) echo off >"$0.power"; echo x >>"$0.calls" ;;
*) echo x >>"$0.asked"; case $(cat "$0.power") in on) ;; off) echo 'Status: OFF'; exit 2 ;; *) echo 'Unable to connect'; exit 1 ;; esac ;;
esac
"""


class Service(Fence):
    def __init__(self, root):
        super().__init__(root)
        text = self.script.read_text().replace("ON_NODE=/etc/orchestrate/node", f"ON_NODE={root}")
        self.script.write_text(text.replace("STANDBY_FIRST_SECONDS=5", "STANDBY_FIRST_SECONDS=1"))
        self.switch = self.agent(AGENT)
        self.nodes(f"1 {os.uname().nodename} agent fence_test off 20 0", f"2 {VICTIM} agent fence_test off 20 0")
        (root / "peers").write_text(f"{VICTIM} root 192.0.2.2 22\n")
        (root / "key").touch()
        (self.home / "+addresses").write_text(f"{VICTIM} 192.0.2.2\n")
        self.program("drbdadm", f'#!/bin/sh\necho "$1" >>{root}/drbdadm.calls\ncat {root}/drbd.$1\n')
        self.program("ping", f"#!/bin/sh\n[ -e {root}/answers ]\n")
        self.program("ssh", f'#!/bin/sh\necho "$*" >{root}/ssh.call\ncat {root}/ssh.says\n')
        self.drbd_says(role="Primary/Unknown", cstate="WFConnection")
        self.power("on")

    def drbd_says(self, **answers):
        for name, text in answers.items():
            (self.root / f"drbd.{name}").write_text(f"{text}\n")

    def power(self, state):
        self.switch.with_suffix(".power").write_text(f"{state}\n")

    def handler(self):
        return self.start("--service", DRBD_RESOURCE="r0")

    def wait_for_two_tries(self):
        asked = self.switch.with_suffix(".asked")
        until(lambda: asked.exists() and len(asked.read_text().split()) >= 2)
