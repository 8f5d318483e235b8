"""The set-up that `test_device.py` shares with other tests."""

from __future__ import annotations

import re
import shutil
import subprocess

from orchestrator.subjects.witness.files import admit_script, authorized_lines
from states.model.installation import NodeLogin

LOGINS = [NodeLogin(name, "root", (), 22, "", f"ssh-ed25519 AAAA{name}") for name in ("one", "two")]


class Device:
    """Its /tmp, its home and its boot id are below `root`."""

    def __init__(self, root, shell="sh"):
        self.root, self.shell, self.keys = root, shell, root / ".ssh/authorized_keys"
        (root / "tmp").mkdir(parents=True)
        self.boot("1")

    def boot(self, digit):
        (self.root / "boot_id").write_text(f"{digit * 8}-{digit * 4}\n")

    def command(self, node):
        text = re.search(r'command="([^"]*)" ', authorized_lines(LOGINS)[node])[1]
        text = text.replace("/tmp/", f"{self.root}/tmp/").replace("/proc/sys/kernel/random", str(self.root))
        return self.with_own_files(text).replace("sh -c", f"{self.shell} -c", 1)

    def with_own_files(self, text):
        return re.sub(r"(?<=[ =])(?=/etc/|/conf/|/usr/sbin/)", str(self.root), text)

    def ask(self, node, words):
        environment = {"SSH_ORIGINAL_COMMAND": words, "HOME": str(self.root), "PATH": f"{self.root}/bin:/usr/bin:/bin"}
        done = subprocess.run(["sh", "-c", self.command(node)], env=environment, capture_output=True, text=True)
        return " ".join(done.stdout.split()[:2]).removeprefix("round ")

    def break_tool(self, name):
        (self.root / "bin").mkdir()
        (self.root / "bin" / name).symlink_to(shutil.which("false"))

    def admit(self):
        script = self.with_own_files(admit_script(LOGINS))
        subprocess.run([self.shell], input=script, text=True, env={"HOME": str(self.root)}, check=True)
