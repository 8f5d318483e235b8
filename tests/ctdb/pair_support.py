"""Real ctdb and smbd in two containers, looked at and started by the scripts of their layers."""

from __future__ import annotations

import shlex
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import product

from orchestrator.layers.layer_driver_types import StepContext
from orchestrator.layers.profiles import MODERN_PROFILE, expected_stack, layer_step_argv, layer_step_scripts
from orchestrator.node import look, steps
from orchestrator.text.output_sections import OutputSections
from orchestrator.text.read_shell_scripts import read_scripts, strip_shell_comments
from states.model.facts import ClusterFacts, NodeFacts
from states.model.goal import ReadySteps, RunLedger, Step
from states.model.state_enums import Node
from states.model.step_kinds import Action
from states.planning.decide import decide
from tests.support.stack_cluster import FENCED, facts_of, goal_of, loaded

PLAIN = FENCED.replace("10.98.", "10.99.").replace('"/opt"', '"/srv/files"')
PLAIN += '[share.public.options]\n"guest ok" = "yes"\n"force user" = "root"\n'
LOG = "/root/ctdb.log"
TO_SYSLOG, TO_FILE = "location = syslog", f"location = file:{LOG}"
IN_PLACE_OF_SYSTEMD = """
unit_runs() { pgrep -r R,S,D,T -x "${1%d}d" >/dev/null; }
has_ended() { ! unit_runs "$1"; }
end_ctdb_helpers() { ! pkill -KILL -r R,S,D,T ^ctdb; } # as KillMode=control-group. They keep the databases locked
systemctl() {
    case $* in
    'start ctdb') mkdir -p /run/ctdb && ctdbd ;;
    'stop ctdb') ctdb shutdown; await 30 has_ended ctdb && await 30 end_ctdb_helpers && rm -r /run/ctdb ;;
    'kill -s KILL ctdb') await 30 end_ctdb_helpers ;;
    'start smbd') unit_runs smbd || smbd ;;
    'stop smbd') ! find_smbd || kill "$smbd_pid"; await 30 has_ended smbd ;;
    esac
}
"""
FUNCTIONS = (look.SCRIPT, *MODERN_PROFILE.look_scripts, steps.SCRIPT, *MODERN_PROFILE.act_scripts, IN_PLACE_OF_SYSTEMD)


def with_ctdb(*addresses, name="FILES"):
    return f'{PLAIN}[samba]\nclustering = "ctdb"\nname = "{name}"\naddresses = {list(addresses)}\n'


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.5)  # between two polls


class Pair:
    def __init__(self, folder, *nodes):
        self.folder, self.nodes = folder, nodes

    def configure(self, text):
        self.config = loaded(self.folder, text)
        for node in self.nodes:
            for file in MODERN_PROFILE.files(self.config, node.name):
                node.write(file.path, file.text.replace(TO_SYSLOG, TO_FILE), int(file.mode, 8))

    def layer(self, node, name):
        expected = expected_stack(self.config, node.name)
        subjects = [one for one in MODERN_PROFILE.subjects if {"files", name} & set(one.layers)]
        said = self._call(node, *(shlex.join(call) for one in subjects for call in one.look_calls(expected)), ":")
        return MODERN_PROFILE.drivers[name].read(name, OutputSections.parse(said.replace(TO_FILE, TO_SYSLOG)), expected)

    def start(self, *layers, on=None):
        self._act(Action.START_LAYER, layers, on)

    def stop(self, *layers, on=None):
        self._act(Action.STOP_LAYER, layers, on)

    def facts(self):
        """Those of a healthy pair, with what the nodes show of Samba."""
        facts = facts_of(self.config)
        for node, name in product(self.nodes, ("ctdb", "samba", "addresses")):
            facts = facts.with_node(facts.node(node.name).with_layer(self.layer(node, name)))
        return facts

    def reach(self, **wishes):
        """Carry out what `decide` says for the goal with these fields."""
        goal = goal_of(self.config, **wishes)
        for _ in range(4):
            decision = decide(goal, facts := self.facts(), RunLedger())
            if not isinstance(decision, ReadySteps):
                return decision
            for step in decision.steps:
                node = next(one for one in self.nodes if one.name == step.node)
                self._send(node, step, StepContext(self.config, facts, ""))
        raise StepError(f"no end: {decision}")

    def _act(self, kind, layers, on):
        for name in layers:
            seen = [NodeFacts(one.name, Node.REACHABLE, layers=(self.layer(one, "ctdb"),)) for one in self.nodes]
            context = StepContext(self.config, ClusterFacts(tuple(seen)), "")
            with ThreadPoolExecutor() as pool:
                nodes = [on] if on else self.nodes
                for job in [pool.submit(self._send, one, Step(kind, one.name, "", name), context) for one in nodes]:
                    job.result()

    def _send(self, node, step, context):
        self._call(
            node, read_scripts(*layer_step_scripts(step, self.config)), shlex.join(layer_step_argv(step, context))
        )

    def _call(self, node, *lines):
        done = node.run("\n".join((*map(strip_shell_comments, FUNCTIONS), *lines)), timeout=240)
        if done.returncode:
            logged = node.run(f"tail -n 20 {LOG}").stdout
            raise StepError(f"{node.name}: {lines[-1]}: {done.stdout}{done.stderr}{logged}")
        return done.stdout


class StepError(Exception):
    pass
