"""Whom Samba's `hosts allow` and `hosts deny` admit, by the rules of smb.conf(5). A name may be that of any client."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_network

from attrs import frozen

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
