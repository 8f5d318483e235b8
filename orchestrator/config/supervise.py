"""[supervise] of cluster.toml: what a supervisor may repair, where it sends alerts, and which DNS names it updates.

Times are seconds. Everything has a default that is safe: it repairs what loses nothing, listens on the loopback only,
and tells nobody but its log.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from typing import Annotated

from attrs import Factory, field, frozen

from orchestrator.text.durations import DAYS, SECONDS, TIME_OF_DAY
from orchestrator.text.number_range import PORT, Range
from orchestrator.text.redact import UNREAD_PREFIX

POLICIES = ("repair", "observe", "off")
"""May act; only watches and tells; is left out altogether."""
BACK_ENDS = ("", "dns", "exec", "hosts")
DNS_NAME = r"(?=.{0,253}\Z)(([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?)?"
"""Seconds: followers that say nothing for twice as long are given up."""
USUAL_VERIFY_DAYS = 30.0
ON_NODES_LOOK_SECONDS = 90.0
ALGORITHMS = ("hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha224", "hmac-sha1", "hmac-md5")
"""Algorithms of TSIG keys. The last two are for old servers."""
MAX_APPRISE_URLS = 20


@frozen
class AlertsSection:
    """[supervise.alerts]: Where `supervise` sends its [alarms](../guide/monitoring.md#sending-alarms). You can set
    several channels."""

    command: tuple[str, ...] = ()
    """A program that gets the alerts as [JSON](alarms.md#the-document) on stdin. Values: words."""
    webhook: str = field(default="", repr=False)  # its path is often a password
    """Gets the same JSON by POST. The URL is never shown, because its path is often a password. Values: URL, a
    [secret](../guide/security.md#secrets-outside-clustertoml)."""
    webhook_secret_file: str = ""
    """The secret that [signs each POST](alarms.md#the-webhooks-signature). Empty: unsigned. Values:
    path."""
    mail_to: tuple[str, ...] = ()
    """Sent with the machine's own sendmail. Values: mail addresses."""
    mail_from: str = "orchestrate"
    """The sender. Values: mail address."""
    repeat: Annotated[float, SECONDS, Range(0)] = 14400.0
    """How often an alarm that stays is sent again. 0: once only."""
    apprise: tuple[str, ...] = field(default=(), repr=False)
    """[Chat rooms, pagers and mail servers](../guide/monitoring.md#chat-pagers-and-mail-servers), such as
    `"ntfys://HOST/TOPIC"`. Never shown. Values: up to 20 URLs of Apprise, each a
    [secret](../guide/security.md#secrets-outside-clustertoml)."""
    heartbeat: str = field(default="", repr=False)
    """[Requested](../guide/monitoring.md#the-heartbeat) with GET while the cluster is watched. Never shown. Values:
    URL, a [secret](../guide/security.md#secrets-outside-clustertoml)."""
    heartbeat_every: Annotated[float, SECONDS, Range(5, 86400)] = 60.0
    """The time between two heartbeats."""

    @property
    def has_channel(self) -> bool:
        """True if alerts are sent anywhere. The heartbeat carries none."""
        return bool(self.command or self.webhook or self.mail_to or self.apprise)


@frozen
class NamesSection:
    """[supervise.names]: A [DNS name](../guide/supervise.md#dns-names) that leads to the nodes that serve. A key that
    is marked dns, exec or hosts is for that `backend`."""

    backend: str = ""
    """Where the name is published. Empty: nowhere. Values: `"dns"`, `"exec"`, `"hosts"`."""
    name: str = ""
    """The name that clients use. Values: name."""
    zone: str = ""
    """dns: the zone of the name. Values: name."""
    server: str = ""
    """dns: the zone's primary server. Values: name or address."""
    port: Annotated[int, PORT] = 53
    """dns: the port of `server`. Values: TCP port."""
    key_name: str = ""
    """dns: the name of the TSIG key, exactly as on the server. Empty: unsigned. Values: name."""
    key_file: str = ""
    """dns: the key's secret, as `tsig-keygen` or `keymgr -t` wrote it, or the base64 alone. Read again for every
    update. Values: path."""
    key_algorithm: str = "hmac-sha256"
    """dns: the algorithm of the key. Values: `hmac-sha224`, `-sha256`, `-sha384`, `-sha512`, `-sha1`, `-md5`."""
    ttl: Annotated[int, SECONDS, Range(0, 86400)] = 10
    """dns: how long clients may remember an answer."""
    timeout: Annotated[float, SECONDS, Range(0.1, 60)] = 2.0
    """The time limit for one attempt."""
    command: tuple[str, ...] = ()
    """exec: runs in the folder of cluster.toml, with the records as JSON on stdin. Values: words."""
    file: str = ""
    """hosts: `/etc/hosts`, or a file for dnsmasq's `addn-hosts`. Values: path."""
    addresses: dict[str, tuple[str, ...]] = Factory(dict)
    """Where clients reach a node, IPv4 and IPv6. Without it, the node's `address`, which has to be an IP address.
    Values: table: node to list of addresses."""
    load_high: float = 0.0
    """A node above this load is left out. 0: never. Values: load average (1 min) for each core."""
    load_low: float = 0.0
    """A node that is left out comes back below this load. Required with `load_high`. Values: load average (1 min) for
    each core."""
    sessions_high: int = 0
    """A node with more sessions is left out. 0: never. Values: SMB sessions."""
    sessions_low: int = 0
    """A node that is left out comes back with fewer sessions than this. Required with `sessions_high`. Values: SMB
    sessions."""
    keep_last: bool = True
    """If no node serves, the last one stays published. `false`: the name then has no address. Values: boolean."""


@frozen
class PageSection:
    """[supervise.page]: Who may see the [page](../guide/supervise.md#the-page) from other machines. That needs
    `token_file`, `certificate`, and another `listen` in `[supervise]`. The files are read for each request, so a
    renewed certificate is used at once."""

    token_file: str = ""
    """Holds the password that the page asks for, of at least 12 characters. With this key, the page also asks for it on
    the supervisor's own machine. Values: path."""
    certificate: str = ""
    """PEM file with the certificate for TLS. Then the whole port speaks TLS, also for `/metrics`. Values: path."""
    key: str = ""
    """PEM file with the certificate's key. Empty: it is in `certificate`. Values: path."""


@frozen
class SuperviseSection:
    """[supervise]: What [`orchestrate supervise`](../guide/supervise.md) may do."""

    on_nodes: bool = False
    """`up` installs a supervisor on both nodes, so that [the pair looks after itself](../guide/two-servers.md). Values:
    boolean."""
    rehearse: bool = True
    """With `on_nodes`, each node regularly runs [trials](../guide/two-servers.md#is-the-other-node-ready) of its part
    in a take-over. Values: boolean."""
    hand_over: bool = False
    """`up` installs a unit on both nodes that [stops everything in order](../guide/two-servers.md#reboot-and-shutdown)
    before a reboot. With `on_nodes`, or a service's `fencing`, it always does. Values: boolean."""
    policy: str = "repair"
    """`observe`: raise alarms, repair nothing. `off`: not even alarms. Values: `"repair"`, `"observe"`, `"off"`."""
    resources: dict[str, str] = Factory(dict)
    """Overrides `policy` for single resources. Values: table: resource to policy."""
    layers: dict[str, str] = Factory(dict)
    """Overrides `policy` for single [layers](layers.md), such as `samba` or `"mount data"`. Values: table: layer to
    policy."""
    sweep: Annotated[float, SECONDS, Range(0.2, 5)] = 1.0
    """How often a node checks its processes, mounts and locks for changes. With a longer time, a silent node would be
    noticed too late."""
    look_every: Annotated[float, SECONDS, Range(5)] = 300.0
    """How often the full state of each node is read, even if nothing has changed. With `on_nodes`, at least every 90 s."""
    flaps: Annotated[int, Range(1)] = 3
    """If the same repair was needed this many times within `flap_window`, the supervisor moves the service if it can.
    Otherwise it gives up and raises `flapping`."""
    flap_window: Annotated[float, SECONDS, Range(1)] = 600.0
    """The time within which `flaps` are counted."""
    verify_days: Annotated[float | None, DAYS, Range(0, 366)] = None
    """How often both copies of each resource are [compared](../guide/storage.md#comparing-the-copies-regularly). 0:
    never. Not set: 30, where the policy is `repair`."""
    verify_hours: str = ""
    """When such a verify may start, in the supervisor's local time. Empty: at any time. Values: such as
    `"22:00-04:00"`."""
    update_hours: str = field(default="02:00-05:00", kw_only=True)
    """When the supervisor may begin to install the updates that are [held back](../guide/upkeep.md#automatic-updates)
    from the automatic ones, in its local time. Empty: never. Values: two times of the day."""
    listen: str = "127.0.0.1:9943"
    """Where the [page](../guide/supervise.md#the-page) and [metrics](metrics.md) are served. Empty: no port.
    Values: address:port."""
    without: tuple[str, ...] = field(default=(), kw_only=True)
    """What a file server is meant to lack, so that there is no warning about it. Values: `"alerts"`, `"backup"`."""
    alerts: AlertsSection = Factory(AlertsSection)
    names: NamesSection = Factory(NamesSection)
    page: PageSection = Factory(PageSection)

    @property
    def lacks_alerts(self) -> bool:
        """Whether alarms reach nobody, and the owner has not said so. If the metrics have a port of the owner's choice,
        a monitor may read them."""
        is_monitored = self.listen not in ("", SuperviseSection().listen)
        return not (self.alerts.has_channel or is_monitored or "alerts" in self.without)

    @property
    def rehearses(self) -> bool:
        """Whether the nodes' own supervisors run trials of a take-over."""
        return self.on_nodes and self.rehearse

    @property
    def seconds_between_looks(self) -> float:
        """The time between two full reads of the nodes' state. It is capped with `on_nodes`, because such a pair has to
        notice soon what no event reports."""
        return min(self.look_every, ON_NODES_LOOK_SECONDS) if self.on_nodes else self.look_every

    @property
    def verify_window(self) -> tuple[int, int] | None:
        """`verify_hours` as two minutes of the day. None if it is empty, or cannot be read."""
        return _minutes_of_day(self.verify_hours)

    @property
    def update_window(self) -> tuple[int, int] | None:
        """The same for `update_hours`."""
        return _minutes_of_day(self.update_hours)

    def verify_days_of(self, resource: str) -> float:
        """Days between two verifies of this resource; 0 if none is scheduled."""
        policy = self.resources.get(resource, self.policy)
        if self.verify_days is None:
            return USUAL_VERIFY_DAYS if policy == "repair" else 0.0
        return 0.0 if policy == "off" else self.verify_days


def _minutes_of_day(hours: str) -> tuple[int, int] | None:
    found = re.fullmatch(f"{TIME_OF_DAY}-{TIME_OF_DAY}", hours)
    return (60 * int(found[1]) + int(found[2]), 60 * int(found[3]) + int(found[4])) if found else None


def supervise_problems(section: SuperviseSection, nodes: tuple[str, ...], resources: tuple[str, ...]) -> Iterator[str]:
    """Yield the mistakes in [supervise], each as `key: what was expected`."""
    yield from (
        f"supervise.{key}: one of {', '.join(POLICIES)} was expected, found {value!r}"
        for key, value in _policy_keys_and_values(section)
        if value not in POLICIES
    )
    yield from (
        f"supervise.resources.{name}: there is no such resource" for name in section.resources if name not in resources
    )
    if section.listen and (
        not re.fullmatch(r"\S+:[0-9]{1,5}", section.listen) or int(section.listen.rpartition(":")[2]) > 65535
    ):
        yield f'supervise.listen: "ADDRESS:PORT" was expected, found {section.listen!r}'
    for word in (word for word in section.without if word not in ("alerts", "backup")):
        yield f'supervise.without: "alerts" or "backup" was expected, found {word!r}'
    if section.page.key and not section.page.certificate:
        yield "supervise.page.key: it needs a `certificate`, which it belongs to"
    if section.update_hours and len(set(section.update_window or ())) != 2:
        yield f'supervise.update_hours: two times like "02:00-05:00" were expected, found {section.update_hours!r}'
    yield from _verify_schedule_problems(section)
    yield from _alerts_problems(section.alerts)
    yield from _dns_names_section_problems(section.names, nodes)


def _verify_schedule_problems(section: SuperviseSection) -> list[str]:
    days = USUAL_VERIFY_DAYS if section.verify_days is None else section.verify_days
    hours, window = section.verify_hours, section.verify_window
    if hours and (window is None or window[0] == window[1]):
        return [f'supervise.verify_hours: two times like "22:00-04:00" were expected, found {hours!r}']
    if hours and days < 1:
        return [f"supervise.verify_days: with verify_hours, at least 1 was expected, found {days:g}"]
    return []


def _policy_keys_and_values(section: SuperviseSection) -> list[tuple[str, str]]:
    named = [("policy", section.policy)]
    named += [(f"resources.{name}", value) for name, value in section.resources.items()]
    return named + [(f"layers.{name}", value) for name, value in section.layers.items()]


def _alerts_problems(alerts: AlertsSection) -> Iterator[str]:
    at = "supervise.alerts"
    if alerts.command and not alerts.command[0]:
        yield f"{at}.command: a program was expected, found {list(alerts.command)!r}"
    yield from (
        f'{at}.{key}: "https://HOST/..." was expected'  # what it is may be a secret
        for key, url in (("webhook", alerts.webhook), ("heartbeat", alerts.heartbeat))
        if url and not url.startswith(UNREAD_PREFIX) and not re.fullmatch(r"https?://[^\s/]\S*", url)
    )
    yield from (
        f'{at}.apprise: a URL like "ntfys://HOST/TOPIC" was expected as entry {number}'
        for number, url in enumerate(alerts.apprise, 1)
        if not url.startswith(UNREAD_PREFIX) and not re.fullmatch(r"[A-Za-z0-9]{1,32}://[^\x00-\x1f]*", url)
    )
    if len(alerts.apprise) > MAX_APPRISE_URLS:
        yield f"{at}.apprise: at most {MAX_APPRISE_URLS} URLs were expected, found {len(alerts.apprise)}"
    if alerts.webhook_secret_file and not alerts.webhook:
        yield f"{at}.webhook_secret_file: it needs a `webhook`, whose messages it signs"
    for key, addresses in (("mail_to", alerts.mail_to), ("mail_from", (alerts.mail_from,))):
        yield from (
            f"{at}.{key}: a mail address was expected, found {one!r}"
            for one in addresses
            if not re.fullmatch(r"[^\s-]\S*", one, re.ASCII)
        )


def _dns_names_section_problems(names: NamesSection, nodes: tuple[str, ...]) -> Iterator[str]:
    at = "supervise.names"
    if names.backend not in BACK_ENDS:
        yield f"{at}.backend: one of {', '.join(BACK_ENDS[1:])} was expected, found {names.backend!r}"
        return
    needs = {"dns": ("name", "zone", "server"), "exec": ("name", "command"), "hosts": ("name", "file")}.get(
        names.backend, ()
    )
    yield from (
        f'{at}.{key}: missing. backend = "{names.backend}" needs it' for key in needs if not getattr(names, key)
    )
    yield from (
        f"{at}.addresses.{node}: there is no such node. The nodes are {', '.join(nodes)}"
        for node in names.addresses
        if node not in nodes
    )
    if names.backend == "dns" and not f".{names.name.rstrip('.')}".endswith(f".{names.zone.rstrip('.')}"):
        yield f"{at}.name: a name in the zone {names.zone} was expected, found {names.name}"
    if names.key_algorithm not in ALGORITHMS:
        yield f"{at}.key_algorithm: one of {', '.join(ALGORITHMS)} was expected, found {names.key_algorithm!r}"
    yield from (
        f"{at}.{key}: a name of letters, digits, _, - and dots was expected, found {getattr(names, key)!r}"
        for key in ("name", "zone", "key_name")
        if not re.fullmatch(DNS_NAME, getattr(names, key))
    )
    if bool(names.key_name) != bool(names.key_file):
        yield f"{at}.key_file: key_name and key_file must be given together"
    for kind in ("load", "sessions"):
        high, low = getattr(names, f"{kind}_high"), getattr(names, f"{kind}_low")
        if high and not 0 < low <= high:
            yield f"{at}.{kind}_low: above 0 and at most {kind}_high ({high}) was expected, found {low}"


def dns_client_address_problems(names: NamesSection, nodes: dict[str, str]) -> Iterator[str]:
    """What is wrong with the addresses clients are sent to. `nodes`: those with storage, and where SSH reaches them."""
    if not names.backend:
        return
    owners: dict[str, str] = {}
    for node, address in nodes.items():
        for one in names.addresses.get(node) or (address,):
            if not is_ip_address(one):
                yield f"supervise.names.addresses.{node}: an IP address was expected, found {one!r}"
            elif owners.setdefault(one, node) != node:
                yield f"supervise.names.addresses.{node}: node {owners[one]} has {one} already"


def is_ip_address(text: str) -> bool:
    """Whether the text is an IPv4 or IPv6 address. An address with a %zone does not count, because it does not mean the
    same everywhere."""
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return "%" not in text
