"""Each step that installs or removes something as a call of `steps.sh`, and the archive that is sent before it."""

from __future__ import annotations

from anyio import to_thread

from orchestrator.config import Config
from orchestrator.drbd.step_call import OutgoingStep, StepCall, yes_or_no
from orchestrator.subjects.installation.archive import content_digest, pack
from orchestrator.subjects.installation.hand_over import hand_over_files
from orchestrator.subjects.installation.settings import settings_digest, settings_files
from orchestrator.text.node_parts import PLACES
from states.model.facts import NodeFacts
from states.model.installation import NodeLogin, admission_digest
from states.subjects.installation import steps as kinds


def owner_words(config: Config) -> str:
    """Return the names of the cluster and its resources, which a node keeps as the owner of what is installed."""
    return " ".join((config.cluster.name, *config.resource))


def _copy_program(out: OutgoingStep) -> list[str]:
    from orchestrator.subjects.installation.program import program_digest

    return ["copy_program", owner_words(out.config), program_digest()]


def program_archive(config: Config, node: NodeFacts) -> bytes:
    """Return an archive of this program, with the libraries that fit the node."""
    from orchestrator.subjects.installation.program import packed_program
    from orchestrator.subjects.installation.wheels import wheel_for_node

    found = node.installation
    return packed_program(wheel_for_node(config, found.platform) if found and found.platform else None)


def _run_supervisor(out: OutgoingStep) -> list[str]:
    reachable = (node.name for node in out.sender.facts.nodes if node.reachable and node.name != out.step.node)
    return ["run_supervisor", owner_words(out.config), settings_digest(out.config), *reachable]


def _make_account(out: OutgoingStep) -> list[str]:
    address, port = out.config.ssh_endpoint_on_nodes(out.step.node)
    may_fall_back = yes_or_no(out.config.prepare.sudo_without_password is not False)
    return ["make_account", owner_words(out.config), address, str(port), out.config.ssh.user, may_fall_back]


def _user_of(login: NodeLogin) -> str:
    return PLACES["NODE_ACCOUNT"] if login.has_account else login.user


def _admit_nodes(out: OutgoingStep) -> list[str]:
    logins = kinds.node_logins(out.sender.facts)
    hosts = (
        f"{one.addresses[0] if one.port == 22 else f'[{one.addresses[0]}]:{one.port}'} {one.host_key}" for one in logins
    )
    peers = (f"{one.node} {_user_of(one)} {one.addresses[0]} {one.port}" for one in logins)
    keys = (word for one in logins if one.public_key for word in (one.public_key, " ".join(one.addresses)))
    return [
        "admit_nodes",
        owner_words(out.config),
        admission_digest(logins),
        next(_user_of(one) for one in logins if one.node == out.step.node),
        "\n".join(hosts),
        "\n".join(peers),
        *keys,
    ]


SCRIPTS = ("subjects/installation/steps.sh",)
CALLS = {
    kinds.MAKE_ACCOUNT: StepCall(_make_account, ("subjects/preparation/sudo_rule.sh", *SCRIPTS)),
    kinds.COPY_PROGRAM: StepCall(
        _copy_program, SCRIPTS, lambda out: to_thread.run_sync(program_archive, out.config, out.node)
    ),
    kinds.ADMIT_NODES: StepCall(_admit_nodes, SCRIPTS),
    kinds.RUN_SUPERVISOR: StepCall(
        _run_supervisor, SCRIPTS, lambda out: to_thread.run_sync(pack, settings_files(out.config))
    ),
    kinds.END_SUPERVISOR: StepCall(lambda _: ["remove_supervisor"], SCRIPTS),
    kinds.ARM_HAND_OVER: StepCall(
        lambda out: [
            "install_hand_over",
            owner_words(out.config),
            content_digest(hand_over_files(out.config, out.step.node)),
        ],
        SCRIPTS,
        lambda out: to_thread.run_sync(pack, hand_over_files(out.config, out.step.node)),
    ),
    kinds.END_HAND_OVER: StepCall(lambda _: ["remove_hand_over"], SCRIPTS),
}
