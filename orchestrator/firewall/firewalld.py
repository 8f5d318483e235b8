"""Does firewalld let the peer in, and in which zone: its table in `nft list ruleset`, walked as a new connection from
the peer would be.

An interface belongs to one zone, so a port that is open in another one does not count. Pure.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterator

from attrs import frozen

VERDICTS = frozenset({"accept", "drop", "reject"})
MOST_JUMPS = 20
IRRELEVANT_RULE = re.compile(r'ct state|ct status|ct helper|iifname "lo"|meta l4proto \{? ?(icmp|ipv6-icmp)|ip6 |log ')
"""Rules that decide nothing about a new TCP or UDP packet of IPv4: they are about other packets, or only log them."""


@frozen
class Packet:
    """The first packet of a connection. `interface`: where it arrives; "" if the routes do not say."""

    source: str
    interface: str
    protocol: str
    port: int


@frozen
class PacketVerdict:
    """`let_in`: the packet passes. `zone`: the zone that judged it, or ""; `rule`: the rule that decided."""

    let_in: bool
    zone: str
    rule: str


def interface_towards(routes: str, peer: str) -> str:
    """The interface at which the peer's packets arrive, by `ip -4 route show`: that of the narrowest matching
    route."""
    best, found = -1, ""
    for line in routes.splitlines():
        route = re.match(r"(default|[\d.]+(?:/\d+)?) .*\bdev (\S+)", line)
        if route is None:
            continue
        network = ipaddress.ip_network("0.0.0.0/0" if route[1] == "default" else route[1], strict=False)
        if network.prefixlen > best and ipaddress.ip_address(peer) in network:
            best, found = network.prefixlen, route[2]
    return found


def firewalld_verdict(rules: str, packet: Packet) -> PacketVerdict | None:
    """What happens to the packet; None if neither firewalld's table is in this text, nor its chains in that of
    `iptables -S`."""
    chains = _parse_nft_chains(rules) or _parse_iptables_chains(rules)
    if "filter_INPUT" not in chains:
        return None
    steps = (
        step
        for name in ("filter_INPUT_ZONES_SOURCE", "filter_INPUT_ZONES")
        for step in _matching_rules(chains.get(name, []), packet)
    )
    zone = next((target.removeprefix("filter_IN_") for _, _, target in steps if target), "")
    action, rule = _chain_verdict(chains, "filter_INPUT", packet) or ("accept", "no rule is against it")
    return PacketVerdict(action == "accept", zone, rule)


def _parse_nft_chains(rules: str) -> dict[str, list[str]]:
    """The rules of each chain of firewalld's own table."""
    table = re.search(r"^table inet firewalld \{.*?^\}", rules, re.MULTILINE | re.DOTALL)
    found = re.findall(r"^\tchain (\S+) \{\n(.*?)^\t\}", table[0] if table else "", re.MULTILINE | re.DOTALL)
    return {
        name: [line.strip() for line in body.splitlines() if not line.strip().startswith("type ")]
        for name, body in found
    }


IPTABLES_TO_NFT = (
    # iptables                                        nft
    (r"-i (\S+)", r'iifname "\1"'),
    (r"-s (\S+)", r"ip saddr \1"),
    (r"-p (tcp|udp) (?:-m \1 )?--dport (\d+):(\d+)", r"\1 dport \2-\3"),
    (r"-p (tcp|udp) (?:-m \1 )?--dport (\d+)", r"\1 dport \2"),
    (r"-m conntrack --ctstate (\S+)", r"ct state { \1 }"),
    (r"-p (icmp|ipv6-icmp)", r"meta l4proto \1"),
    (r"-j ACCEPT\b.*", "accept"),
    (r"-j DROP\b.*", "drop"),
    (r"-j REJECT\b.*", "reject"),
    (r"-j (\S+)", r"jump filter_\1"),
    (r"-g (\S+)", r"goto filter_\1"),
)


def _parse_iptables_chains(rules: str) -> dict[str, list[str]]:
    """The same for a firewalld that writes its rules for iptables (RHEL 7), converted into nft's words."""
    found: dict[str, list[str]] = {}
    for chain, rule in re.findall(r"^-A (\S+) (.*)$", rules if "-N INPUT_ZONES" in rules else "", re.MULTILINE):
        for old, new in IPTABLES_TO_NFT:
            rule = re.sub(old, new, rule)  # noqa: PLW2901 - each word in its turn
        found.setdefault(f"filter_{chain}", []).append(rule)
    return found


def _chain_verdict(chains: dict[str, list[str]], name: str, packet: Packet, depth: int = 0) -> tuple[str, str] | None:
    """The decision of a chain, and the rule that made it; None if the packet reaches the end of the chain."""
    for rule, action, target in _matching_rules(chains.get(name, []), packet):
        if action in VERDICTS:
            return action, rule
        found = _chain_verdict(chains, target, packet, depth + 1) if depth < MOST_JUMPS else None
        if found is not None or action == "goto":
            return found
    return None


def _matching_rules(rules: list[str], packet: Packet) -> Iterator[tuple[str, str, str]]:
    """The rules that match the packet, each with its action and the chain that it jumps to."""
    for rule in rules:
        action = re.search(r"(?:^| )(?:(accept|drop|reject)\b|(jump|goto) (\S+))", rule)
        if (
            action is not None
            and not IRRELEVANT_RULE.match(rule)
            and _packet_matches_condition(rule[: action.start()].strip(), packet, action[1] == "accept")
        ):
            yield rule, action[1] or action[2], action[3] or ""


def _packet_matches_condition(condition: str, packet: Packet, accepts: bool) -> bool:
    """True if a rule matches the packet. A rule that cannot be read accepts nothing, and may reject everything."""
    rest = condition
    readers: tuple[tuple[str, Callable[[str], bool]], ...] = (
        (r'iifname (!= )?(\{[^}]*\}|"[^"]*")', lambda text: f'"{packet.interface}"' in text),
        (r"ip saddr (!= )?(\{[^}]*\}|\S+)", lambda text: _matches_source_address(text, packet.source)),
        (r"(?:tcp|udp) (?:sport|dport) (!= )?(\{[^}]*\}|\S+)", lambda text: _matches_port(text, packet.port)),
    )
    for pattern, holds in readers:
        found = re.search(pattern, rest)
        if found is None:
            continue
        wrong_way = found[0].startswith(("tcp", "udp")) and not found[0].startswith(f"{packet.protocol} dport")
        if wrong_way or holds(found[2]) == bool(found[1]):
            return False
        rest = rest.replace(found[0], "")
    rest = re.sub(r"(?i:ct state \{? ?new[^}]*\}?)|counter( packets \d+ bytes \d+)?|meta nfproto ipv4", "", rest)
    return not rest.strip() or not accepts


def _split_nft_set(text: str) -> list[str]:
    return [word.strip() for word in text.strip("{} ").split(",")]


def _matches_source_address(text: str, source: str) -> bool:
    """True if an address, a network, a range, or a set of these contains the peer. A named set cannot be read, so
    it does not count."""
    for word in _split_nft_set(text):
        first, _, last = word.partition("-")
        try:
            address = ipaddress.ip_address(source)
            # both ends and the address are of one IP family here
            if last and ipaddress.ip_address(first) <= address <= ipaddress.ip_address(last):  # type: ignore[operator]
                return True
            if not last and address in ipaddress.ip_network(first, strict=False):
                return True
        except ValueError:
            continue
    return False


def _matches_port(text: str, port: int) -> bool:
    ranges = (word.partition("-") for word in _split_nft_set(text))
    return any(first.isdecimal() and int(first) <= port <= int(last or first) for first, _, last in ranges)
