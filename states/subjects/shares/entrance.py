"""Whether clients get as far as a share: where smbd listens, and whom it lets in. The trial of the shares sets all
that aside, because its smbd has a network of its own."""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from ipaddress import IPv4Interface, IPv6Interface, ip_interface

from attrs import frozen

from states.model.remedy import CHECK, Advice, advise_repair
from states.subjects.shares.host_lists import EVERYWHERE, Address, HostLists, split_list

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
