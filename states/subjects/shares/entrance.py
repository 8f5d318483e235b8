"""Whether clients get as far as a share: where smbd listens, and whom it lets in. The trial of the shares sets all
that aside, because its smbd has a network of its own."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from ipaddress import (
    IPv4Address,
    IPv4Interface,
    IPv4Network,
    IPv6Address,
    IPv6Interface,
    IPv6Network,
    ip_interface,
    ip_network,
)

from attrs import frozen

from states.model.remedy import CHECK, Advice, advise_repair

# Whom Samba's `hosts allow` and `hosts deny` admit, by the rules of smb.conf(5). A name may be that of any client.


Address = IPv4Address | IPv6Address
Network = IPv4Network | IPv6Network
EVERYWHERE = (ip_network("0.0.0.0/0"), ip_network("::/0"))


def split_list(text: str) -> list[str]:
    """Return the words of a list in smb.conf."""
    return re.findall(r'[^\s,;"]+', text)


@frozen
class HostLists:
    """The words of the two options."""

    allow: Sequence[str]
    deny: Sequence[str]

    def admit_some_of(self, *networks: Network) -> bool:
        """Whether a client of these networks may get in. The server's own loopback addresses do not count."""
        return any(self._admit(one) for network in networks for one in self._samples(network) if not one.is_loopback)

    def _admit(self, client: Address) -> bool:
        if _matches(self.allow, client, names_match=True):
            return True
        return not _matches(self.deny, client, names_match=False) if self.deny else not self.allow

    def _samples(self, network: Network) -> Iterator[Address]:
        """The answer changes only at the border of a listed network."""
        listed = filter(None, map(_network_of, (*self.allow, *self.deny)))
        for one in (network, *(one for one in listed if one.version == network.version)):
            first, last = int(one[0]), int(one[-1])
            for number in (first - 1, first, first + 1, last - 1, last, last + 1):
                if int(network[0]) < number < int(network[-1]):
                    yield type(network[0])(number)


def _matches(words: Sequence[str], client: Address, *, names_match: bool) -> bool:
    end = next((at for at, word in enumerate(words) if word.upper() == "EXCEPT"), len(words))
    is_listed = any(_word_matches(word, client, names_match=names_match) for word in words[:end])
    return is_listed and not _matches(words[end + 1 :], client, names_match=not names_match)


def _word_matches(word: str, client: Address, *, names_match: bool) -> bool:
    if (network := _network_of(word)) is not None:
        return client in network
    return word.upper() == "ALL" or (names_match and word.lower() != "localhost")


def _network_of(word: str) -> Network | None:
    """Samba also takes the beginning of an address, such as "192.168.1."."""
    if re.fullmatch(r"([0-9]+\.){1,3}", word):
        word = f"{word}{'.'.join('0' * (4 - word.count('.')))}/{8 * word.count('.')}"
    with suppress(ValueError):
        return ip_network(word, strict=False)
    return None


Interface = IPv4Interface | IPv6Interface


@frozen
class Entrance:
    """Of one node. `settings`: some of [global], as testparm prints them; `guest account` only if the node lacks it.
    `bound`: the addresses at which smbd listens, if it does not at all of them. `devices`: by each address of the node;
    empty if nothing depends on them."""

    node: str
    settings: Mapping[str, str]
    bound: tuple[Address, ...] = ()
    devices: Mapping[Interface, str] = {}

    @property
    def host_lists(self) -> HostLists:
        """`hosts allow` and `hosts deny`."""
        return HostLists(*(split_list(self.settings.get(f"hosts {one}", "")) for one in ("allow", "deny")))

    @property
    def unusual_options(self) -> list[str]:
        """The options that keep out each client which speaks SMB 2 or 3 at port 445."""
        has_port = not {"445", "tcp", "tcp:445"}.isdisjoint(split_list(self.settings.get("smb ports", "445")))
        has_protocol = self.settings.get("server max protocol", "SMB3").startswith("SMB")
        return ["smb ports"] * (not has_port) + ["server max protocol"] * (not has_protocol)

    def quote(self, *options: str) -> str:
        """Name those of these options that are set."""
        return "smb.conf has " + " and ".join(
            f"`{one} = {self.settings[one]}`" for one in options if one in self.settings
        )

    def has_address(self, address: Address) -> bool:
        """Known only if `bound` is."""
        return any(one.ip == address for one in self.devices)

    def would_listen_at(self, wanted: Interface, device: str) -> bool:
        """Whether an smbd that starts while the node has this address listens there. `device`: "" if the address goes
        to the one that is in its network."""
        words = split_list(self.settings.get("interfaces", ""))
        if "bind interfaces only" not in self.settings or not words:
            return True
        devices = [device] if device else [name for one, name in self.devices.items() if wanted.ip in one.network]
        return not devices or any(self._covers(word, wanted, devices) for word in words)

    def _covers(self, word: str, wanted: Interface, devices: list[str]) -> bool:
        """An address with a mask stands for its whole network only if it is the network's first or last address."""
        try:
            listed = ip_interface(word)
        except ValueError:
            is_host_name = "." in word and word not in self.devices.values()
            return is_host_name or any(fnmatchcase(one, word) for one in devices)
        is_network = listed.ip in (listed.network[0], listed.network[-1])
        return listed.ip == wanted.ip or (is_network and wanted.ip in listed.network)


@frozen
class Refusal:
    """`is_now`: clients are refused at present, and not only after a move."""

    evidence: str
    advice: Advice
    is_now: bool


def refusal_of_everybody(entrance: Entrance, *, serves: bool, has_guests: bool) -> Refusal | None:
    """Return why no client can log in, wherever it is."""
    settings = entrance.settings
    if not entrance.host_lists.admit_some_of(*EVERYWHERE):
        return Refusal(entrance.quote("hosts allow", "hosts deny"), advise_admitting(entrance.node), serves)
    if settings.get("ntlm auth") == "disabled" and "realm" not in settings and not has_guests:
        advice = advise_repair(entrance.node, f"on {entrance.node}, remove that line from smb.conf", CHECK)
        return Refusal(f"{entrance.quote('ntlm auth')}, and without a domain there is no other login", advice, serves)
    if settings.get("server role") == "active directory domain controller" and not serves:
        advice = advise_repair(entrance.node, f"on {entrance.node}, remove that line from smb.conf", CHECK)
        return Refusal(f"{entrance.quote('server role')}, and smbd does not start alone in that role", advice, False)
    if "guest account" in settings and "realm" not in settings and not serves:
        advice = advise_repair(entrance.node, f"on {entrance.node}, add that account, or remove the line", CHECK)
        return Refusal(
            f"{entrance.quote('guest account')}, and smbd does not start without that account", advice, False
        )
    return None


def advise_admitting(node: str) -> Advice:
    """For lists that keep clients out."""
    return advise_repair(node, f"on {node}, add the clients' network to `hosts allow` in smb.conf", CHECK)


def refusal_at_service(entrance: Entrance, address: Interface, device: str, *, serves: bool) -> Refusal | None:
    """Return why smbd does not listen at a service's address, or would not. The step that adds the address starts a
    bound smbd again."""
    node, is_covered = entrance.node, entrance.would_listen_at(address, device)
    is_deaf = bool(entrance.bound) and address.ip not in entrance.bound and entrance.has_address(address.ip)
    if not (is_deaf if serves else not is_covered):
        return None
    if is_covered:
        advice = Advice("to have smbd listen there", ("systemctl", "restart", "smbd"), node)
        return Refusal(
            f"smbd does not listen at {address.ip}, because it was started before that address was there",
            advice,
            serves,
        )
    task = f"on {node}, add {address.network} to `interfaces` in smb.conf" + ", and restart smbd" * serves
    seen = f"smbd {'does' if serves else 'would'} not listen at {address.ip}"
    return Refusal(
        f"{seen}, because {entrance.quote('bind interfaces only', 'interfaces')}",
        advise_repair(node, task, CHECK),
        serves,
    )


def refusal_under_ctdb(entrance: Entrance, addresses: list[Interface]) -> Refusal | None:
    """Return why smbd misses an address of ctdb. It runs on while addresses come and go, so it has to listen at all."""
    if not entrance.bound or not (missed := [one.ip for one in addresses if one.ip not in entrance.bound]):
        return None
    node, held = entrance.node, [one for one in missed if entrance.has_address(one)]
    task = f"on {node}, remove `bind interfaces only` from smb.conf, and restart smbd. `hosts allow` can keep other networks out"
    seen = f"smbd does not listen at {', '.join(map(str, held or missed))}, because it was started with `bind interfaces only`"
    return Refusal(seen, advise_repair(node, task, CHECK), bool(held))
