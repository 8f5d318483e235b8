"""Reads whether a node's firewall lets the peer reach the ports that it needs, and which commands would open them.

iptables-legacy was run on a real kernel; nftables and firewalld are read from recorded forms
(docs/internals/how-it-is-proven.md). Only INPUT counts: `orchestrate` does not change what a node may send.
"""

from __future__ import annotations

import re
from functools import lru_cache

from attrs import frozen

from orchestrator.firewall.firewalld import Packet, firewalld_verdict, interface_towards
from states.model.state_enums import Layer


@frozen
class FirewallPortState:
    """State of the port layer, in words, and the commands that would open it."""

    state: Layer
    detail: str
    commands: tuple[str, ...] = ()


ProtocolAndPort = tuple[str, int]
"""A protocol and a port: `("tcp", 7789)`."""


def firewall_state_of_ports(text: str, peers: tuple[str, ...], ways: tuple[ProtocolAndPort, ...]) -> FirewallPortState:
    """Judge several ports for each peer. The first closed one gives the reason, and the commands open all that are
    closed."""
    found = [firewall_state_of_port(text, peer, port, protocol) for peer in peers for protocol, port in ways]
    closed = [one for one in found if one.state is not Layer.UP]
    return (
        FirewallPortState(
            closed[0].state, closed[0].detail, tuple(command for one in closed for command in one.commands)
        )
        if closed
        else found[0]
    )


@lru_cache(64)
def firewall_state_of_port(text: str, peer: str, port: int, protocol: str = "tcp") -> FirewallPortState:
    """Judge the look's firewall section for one peer address and port."""
    kinds = [part for part in re.split(r"^active ", text, flags=re.MULTILINE) if part.strip()]
    firewalld = any(part.startswith("firewalld") for part in kinds)
    if firewalld:
        return _firewalld_port_state(kinds, peer, port, protocol)
    found = FirewallPortState(Layer.UP, "no firewall filters")
    for part in kinds:
        name, _, rules = part.partition("\n")
        if name.startswith("nft"):
            verdict = _nftables_port_state(strip_firewalld_table(rules), peer, port, protocol)
        else:
            verdict = _iptables_port_state(name, rules, peer, port, protocol)
        if verdict.state is not Layer.UP:
            return verdict
        found = verdict
    return found


PORT_MATCHES_BY_PROTOCOL = {"tcp": ("dport", "sport"), "udp": ("dport",)}
"""Packets that are let in: those to the port, and with TCP also the answers from it, because either side may
connect first."""
HARMLESS = frozenset({"", "ACCEPT", "LOG", "NFLOG", "MARK", "CONNMARK", "TCPMSS", "SET", "CLASSIFY"})
"""Targets after which a packet goes on, or is let in."""


# -- iptables ----------------------------------------------------------------------------------------------------------


def _iptables_port_state(tool: str, rules: str, peer: str, port: int, protocol: str) -> FirewallPortState:
    """Walk INPUT of `iptables -S` in order, as the kernel would for a new connection from the peer to the port.

    Without iptables-legacy, `iptables` is either the one of nftables, which needs no lock, or older than 1.4.20,
    which does not know -w.
    """
    policy = "ACCEPT"
    wait = " -w 5" if tool == "iptables-legacy" else ""
    commands = tuple(
        f"{tool}{wait} -I INPUT 1 -p {protocol} -s {peer} --{way} {port} -m comment --comment orchestrate -j ACCEPT"
        for way in PORT_MATCHES_BY_PROTOCOL[protocol]
    )
    for line in rules.splitlines():
        if line.startswith("-P INPUT "):
            policy = line.removeprefix("-P INPUT ").strip() or "unreadable"
        if not line.startswith("-A INPUT "):
            continue
        jump = re.search(r"-j (\S+)", line)
        target = jump[1] if jump else ""
        if target == "ACCEPT" and _rule_accepts_peer(line, peer, port, protocol):
            return FirewallPortState(Layer.UP, f"{tool} lets {peer} in: {line}")
        # DROP, REJECT, or a chain that may do so
        if target not in HARMLESS and _rule_may_match_peer(line, peer, port, protocol):
            return FirewallPortState(Layer.DOWN, f"{tool} blocks {peer}: {line}", commands)
    if policy != "ACCEPT":
        return FirewallPortState(Layer.DOWN, f"{tool} blocks {peer}: the policy of INPUT is {policy}", commands)
    return FirewallPortState(Layer.UP, f"{tool} has no rule against {peer}")


def _rule_accepts_peer(line: str, peer: str, port: int, protocol: str) -> bool:
    source = re.search(r"-s (\S+)", line)
    dport = re.search(r"--dports? (\S+)", line)
    said = re.search(r"-p (\S+)", line)
    narrow = re.search(r" (-i|-m state|-m conntrack|--sport|--ctstate) ", line) is not None
    ours = source is None or source[1].split("/")[0] == peer
    if not ours or narrow or "! " in line or (said is not None and said[1] != protocol):
        return False
    return _is_port_in_ranges(dport[1], port) if dport is not None else said is None


def _rule_may_match_peer(line: str, peer: str, port: int, protocol: str) -> bool:
    """True if a rule can match the peer's packets. A condition that cannot be evaluated (interfaces, sets) counts
    as a match."""
    source = re.search(r"(?<!! )-s (\S+)/32", line)
    dport = re.search(r"(?<!! )--dports? (\S+)", line)
    said = re.search(r"(?<!! )-p (\S+)", line)
    if said is not None and said[1] not in (protocol, "all"):
        return False
    if source is not None and source[1] != peer:
        return False
    return (
        " -i lo " not in line
        and (dport is None or _is_port_in_ranges(dport[1], port))
        and "--ctstate INVALID" not in line
    )


def _is_port_in_ranges(text: str, port: int) -> bool:
    for part in text.split(","):
        low, _, high = part.partition(":")
        if low.isdecimal() and (high or low).isdecimal() and int(low) <= port <= int(high or low):
            return True
    return False


# -- nftables and firewalld --------------------------------------------------------------------------------------------


def _nftables_port_state(rules: str, peer: str, port: int, protocol: str) -> FirewallPortState:
    """Every base chain of hook input has to let the peer in: by policy and no drop, or by a rule of ours."""
    for family, table, chain, policy, body in nft_input_chains(rules):
        ours = f"ip saddr {peer} {protocol} dport {port}"
        if re.search(rf"{re.escape(ours)}\b", body):
            continue
        rest = re.sub(r"ct state (\S*invalid\S*) drop", "", body)
        blocks = policy == "drop" or re.search(r"\b(drop|reject|jump|goto|queue)\b", rest) is not None
        if blocks:
            command = f"nft insert rule {family} {table} {chain}"
            commands = tuple(
                f"{command} ip saddr {peer} {protocol} {way} {port} accept comment orchestrate"
                for way in PORT_MATCHES_BY_PROTOCOL[protocol]
            )
            return FirewallPortState(
                Layer.DOWN, f"nft: chain {family} {table} {chain} (policy {policy}) does not let {peer} in", commands
            )
    return FirewallPortState(Layer.UP, f"nft does not block {peer}")


def nft_input_chains(rules: str) -> list[tuple[str, str, str, str, str]]:
    """Base chains on hook input of family ip or inet: family, table, chain, policy, body."""
    found: list[tuple[str, str, str, str, str]] = []
    family = table = chain = ""
    policy, body, is_input = "accept", [""], False
    for raw in rules.splitlines():
        line = raw.strip()
        if line.startswith("table "):
            family, table = (*line.split(), "", "")[1:3]
        elif line.startswith("chain "):
            chain, policy, body, is_input = (*line.split(), "")[1], "accept", [], False
        elif "hook input" in line:
            is_input = family in ("ip", "inet")
            policy = (re.search(r"policy (\w+)", line) or ["", "accept"])[1]
        elif line == "}" and chain:
            if is_input:
                found.append((family, table, chain, policy, "\n".join(body)))
            chain = ""
        else:
            body.append(line)
    return found


def _firewalld_port_state(kinds: list[str], peer: str, port: int, protocol: str) -> FirewallPortState:
    """Let firewalld open the port itself, in the zone of the interface to the peer, and permanently."""
    own = next(part for part in kinds if part.startswith("firewalld"))
    interface = interface_towards(own, peer)
    rules = "\n".join(part for part in kinds if part != own)
    verdict = firewalld_verdict(rules, Packet(peer, interface, protocol, port))
    if verdict is None:
        return FirewallPortState(Layer.UP, "firewalld runs, and neither nft nor iptables shows its rules")
    where = f"zone {verdict.zone or '?'}, interface {interface or '?'}"
    if verdict.let_in:
        return _nftables_port_state(strip_firewalld_table(rules), peer, port, protocol)
    rule = f"rule family=ipv4 source address={peer} port port={port} protocol={protocol} accept"
    zone = f"--zone={verdict.zone} " if verdict.zone else ""
    commands = (
        f"firewall-cmd {zone}--add-rich-rule='{rule}'",
        f"firewall-cmd --permanent {zone}--add-rich-rule='{rule}'",
    )
    return FirewallPortState(
        Layer.DOWN, f"firewalld does not let {peer} in to {protocol} port {port} ({where}): {verdict.rule}", commands
    )


def strip_firewalld_table(rules: str) -> str:
    """The rules without firewalld's own table. Another program must not write there, and a reload of firewalld
    would remove its rules."""
    return re.sub(r"^table \w+ firewalld \{.*?^\}\n?", "", rules, flags=re.MULTILINE | re.DOTALL)
