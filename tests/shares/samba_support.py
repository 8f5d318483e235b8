"""A real smbd in a container, which gets its shares by the scripts that `up` sends."""

from __future__ import annotations

import re
import shlex
import subprocess
from contextlib import contextmanager
from unittest import mock

from attrs import evolve

from fixtures.sim.layers.service.serving import file_server_config
from orchestrator.config.stack_sections import SambaSection
from orchestrator.layers.profiles import SERVICE_PROFILE
from orchestrator.node import look, steps
from orchestrator.subjects.samba import files
from orchestrator.subjects.settings.layers import write_settings_argv
from orchestrator.subjects.shares import top_folders, trial
from orchestrator.subjects.shares.layers import apply_shares_argv
from orchestrator.subjects.shares.visit import Visit
from orchestrator.subjects.users.settings import identity_global_lines
from orchestrator.text.read_shell_scripts import read_scripts

OWN = read_scripts(*(path for name in ("settings", "shares") for path in SERVICE_PROFILE.drivers[name].scripts))
SCRIPT = "\n".join((look.SCRIPT, *SERVICE_PROFILE.look_scripts, steps.SCRIPT, *SERVICE_PROFILE.act_scripts, OWN))


def statuses(text):
    return set(re.findall(r"NT_STATUS_(\w+)", text))


class Samba:
    """Its users are the container's own."""

    def __init__(self, node):
        self.node, self.settings = node, SambaSection()

    def config(self, shares):
        return evolve(file_server_config(**shares), samba=self.settings)

    def sh(self, script):
        return self.node.run(script, check=True).stdout.strip()

    def add_user(self, name, *options):
        self.sh(f"useradd {' '.join(options)} {name} && printf 'word\\nword\\n' | smbpasswd -sa {name}")

    def apply(self, **shares):
        config = self.config(shares)
        without_identity = tuple(one for one in files.GLOBAL_LINES if one is not identity_global_lines)
        with mock.patch.object(files, "GLOBAL_LINES", without_identity):
            written = tuple(files.samba_files(config, config.storage_nodes[0]))
        calls = (
            shlex.join(write_settings_argv(config, written)),
            "{ smbd_listens || smbd; } && await 60 smbd_listens",
            shlex.join(apply_shares_argv(config, self.node.name, "files")),
        )
        return self.node.run("sh 2>&1", stdin=f"{SCRIPT}\n{' && '.join(calls)}")

    def serve(self, **shares):
        done = self.apply(**shares)
        assert done.returncode == 0, done.stdout

    def refusals(self, shares, *, serves=True, thorough=False):
        """What the trial of the shares finds."""
        config = self.config(shares)
        visit = Visit(config, self.node.name, with_shares=serves, with_exports=False)
        calls = map(shlex.join, (*visit.calls, trial.trial_call(config, serves=serves, thorough=thorough)))
        return trial.parse_trial(visit, self.node.run("sh", stdin="\n".join((trial.SCRIPT, *calls)), check=True).stdout)

    def tops(self, *, mends=False, **shares):
        """What `check` finds at the top folders. `mends`: after `up` has worked on them."""
        config = self.config(shares)
        for one in (True, False) if mends else (False,):
            call = shlex.join(top_folders.top_folders_call(config, mends=one))
            said = self.node.run("sh", stdin=f"{top_folders.SCRIPT}\n{call}", check=True).stdout
        return list(top_folders.parse_top_folders(config, self.node.name, said).problems)

    def acl(self, user, share, path, *change):
        """The errors that a client gets."""
        done = self.node.run('smbcacls "$@" 2>&1', f"//127.0.0.1/{share}", path, "-U", f"{user}%word", *change)
        assert bool(done.returncode) == bool(statuses(done.stdout)), done.stdout
        return statuses(done.stdout)

    def ask(self, user, share, commands):
        """The errors that a client gets."""
        done = self.node.run('"$@" 2>&1', *self._client(user, share), "-c", commands)
        assert done.returncode == 0 or statuses(done.stdout), done.stdout
        return statuses(done.stdout)

    def rights(self, user, share):
        done = self.node.run('"$@" 2>&1', *self._client(user, share), "-c", f"ls; put /etc/hosts by-{user}")
        return "r" * ("blocks available" in done.stdout) + "w" * ("putting file" in done.stdout)

    @contextmanager
    def connected(self, user, share):
        """Yields a function that types a command into one connection, and returns its errors."""
        argv, pipe = self.node.argv("stdbuf", "-i0", "-o0", *self._client(user, share)), subprocess.PIPE
        with subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT, text=True, bufsize=1) as client:

            def type_command(command):
                client.stdin.write(f"{command}\npwd\n")
                said = ""
                while (line := client.stdout.readline()) and "Current directory" not in line:
                    said += line
                assert line or statuses(said), said
                return statuses(said)

            assert not type_command("ls")
            yield type_command

    def _client(self, user, share):
        return "smbclient", f"//127.0.0.1/{share}", "-t", "100", "-U", f"{user}%word"
