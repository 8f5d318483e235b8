"""Shares and exports that would be missing or unusable after a take-over, those of the owner's own files included."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from enum import Enum

from attrs import Factory, frozen

from states.model.problem import Problem, ProblemKind, Severity
from states.model.remedy import CHECK, advise_repair

SETTINGS_REFUSED = ProblemKind("server-settings-refused", Severity.WARNING)
NOT_REPLICATED = ProblemKind("offer-not-replicated", Severity.WARNING)
FOLDER_MISSING = ProblemKind("offer-folder-missing", Severity.WARNING)
ON_ONE_NODE = ProblemKind("offer-on-one-node", Severity.WARNING)
OWN_SHARE_REFUSES = ProblemKind("own-share-refuses", Severity.WARNING)
OWN_SHARE_UNLIKE = ProblemKind("own-share-unlike-others", Severity.NOTICE)
OFFERS_UNREAD = ProblemKind("offers-unread", Severity.NOTICE)


class Storage(Enum):
    """Where a folder lies on one node. The values are the words of the node's script."""

    REPLICATED = "replicated"  # its path leads into a replicated mount, whether that is mounted or not
    MOUNTED_FROM_REPLICATED = "bound"
    OWN_DISK = "own"


@frozen
class OfferedFolder:
    """The folder of a share or an export, on one node."""

    storage: Storage
    exists: bool


@frozen
class Offer:
    """A folder that a share or an export offers to clients. `title`: such as "the share scans". `path`: up to its first
    variable. `is_passing`: no file of settings has the offer, as after `exportfs HOST:PATH` or `net usershare add`.
    `makes_folder`: a command runs before a client gets in, and may make the folder. `is_only_root`: the root of NFS 4,
    which leads to the folders with the files."""

    title: str
    path: str
    is_writable: bool
    is_passing: bool = False
    makes_folder: bool = False
    is_only_root: bool = False


@frozen
class NodeOffers:
    """What Samba's and NFS's own programs make of a node's files. `complaints`: their words, by program. `refusals`: why a
    share of smb.conf does not open, by its title."""

    node: str
    has_mounts: bool
    offers: tuple[Offer, ...] = ()
    complaints: Mapping[str, tuple[str, ...]] = Factory(dict)
    folders: Mapping[str, OfferedFolder] = Factory(dict)
    refusals: Mapping[str, str] = Factory(dict)
    without_streams: tuple[str, ...] = ()
    without_guests: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()


def offer_problems(nodes: Sequence[NodeOffers]) -> list[Problem]:
    """Return the problems with the nodes' shares and exports. Only a node with the mounts can tell where a folder
    lies."""
    found = [problem for one in nodes for problem in _node_problems(one)]
    if any(one.has_mounts for one in nodes):
        found += (problem for one in nodes for offer in one.offers for problem in _offer_problems(one, offer, nodes))
    return list(dict.fromkeys(found))


def _node_problems(one: NodeOffers) -> Iterator[Problem]:
    node = one.node
    if one.unread:
        what = "not all of its shares and exports could be checked"
        yield Problem(OFFERS_UNREAD, node, what, "; ".join(one.unread), advise_repair(node, "mend that", CHECK))
    for program, lines in one.complaints.items():
        harm = ", and skips the rest of a file after a syntax error" if program == "exportfs" else ""
        advice = advise_repair(node, f"correct that on {node}", CHECK)
        yield Problem(
            SETTINGS_REFUSED, node, f"{program} finds fault with its settings{harm}", "; ".join(lines), advice
        )
    for title, why in one.refusals.items():
        advice = advise_repair(node, f"correct smb.conf on {node}, or install what it needs", CHECK)
        yield Problem(OWN_SHARE_REFUSES, node, f"{title} refuses all clients there", why, advice)
    for names, what, remedy in (
        (
            one.without_streams,
            "a Mac that first opens one of your own shares gets Apple's extensions at none",
            "add `fruit streams_xattr` to their `vfs objects` in both smb.conf",
        ),
        (
            one.without_guests,
            "your own shares for guests refuse a client that sends an unknown name",
            "remove `guest_fallback` from [samba] of cluster.toml, or `guest ok` from both smb.conf",
        ),
    ):
        if names:
            yield Problem(OWN_SHARE_UNLIKE, "samba", what, ", ".join(names), advise_repair("", remedy, CHECK))


def _offer_problems(one: NodeOffers, offer: Offer, nodes: Sequence[NodeOffers]) -> Iterator[Problem]:
    node, folder = one.node, one.folders.get(offer.path)
    if offer.is_passing and not all(offer in other.offers for other in nodes):
        advice = advise_repair("", "describe it in cluster.toml, or in the settings of both nodes", CHECK)
        what = f"{offer.title} would be gone after a take-over"
        yield Problem(ON_ONE_NODE, node, what, f"it was made by a command on {node}", advice)
    if folder is None:
        return
    served = [other.folders.get(offer.path) for other in nodes if other.has_mounts]
    comes_with_mount = not one.has_mounts and OfferedFolder(Storage.MOUNTED_FROM_REPLICATED, exists=True) in served
    if folder.storage is Storage.OWN_DISK and not comes_with_mount and not offer.is_only_root:
        advice = advise_repair("", "move its files into a replicated mount, and change its path on both nodes", CHECK)
        what = f"{offer.title} is not replicated, so clients would find other files after a take-over"
        severity = Severity.WARNING if offer.is_writable else Severity.NOTICE
        yield Problem(NOT_REPLICATED, "clients", what, f"{offer.path} is on a node's own disk", advice, severity)
    is_due = (one.has_mounts or folder.storage is Storage.OWN_DISK) and not comes_with_mount and not offer.makes_folder
    if is_due and not folder.exists:
        advice = advise_repair(node, f"make that folder on {node}, or remove {offer.title}", CHECK)
        yield Problem(
            FOLDER_MISSING, node, f"it lacks the folder of {offer.title}", f"there is no {offer.path}", advice
        )
