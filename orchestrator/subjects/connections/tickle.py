"""Runs on a node while it has a service's address: `python3 tickle.py ADDRESS STATE_FOLDER`.

It keeps the list of the address's TCP connections on the replicated disk. At its start it sends an ACK with wrong
numbers to each connection on that list. The client answers with the right numbers, which this node's kernel turns into
a reset that the client accepts (RFC 9293, 3.5.1).

It needs only Python 3.7, and is sent without its docstrings.
"""

from __future__ import annotations

import os
import select
import socket
import struct
import sys
import time

POLL_SECONDS = 0.5
TICKLE_SECONDS = (0, 0.6, 1.2, 2, 4, 8, 16, 32, 64)
"""A client may still know the address at the other node, and Linux answers such an ACK only twice a second."""
MOST_CONNECTIONS, BLOCK_BYTES = 10000, 4096
LISTEN, TIME_WAIT = "0A", "06"
RTM_NEWADDR, RTM_GETADDR, NLM_DUMP_REQUEST, IFA_ADDRESS, ADDRESS_GROUPS, SO_SNDBUFFORCE = 20, 22, 0x301, 1, 0x110, 32


class Address:
    """A connection to it is the line `OWN-PORT CLIENT CLIENT-PORT`."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.family = socket.AF_INET6 if ":" in text else socket.AF_INET
        self.packed = socket.inet_pton(self.family, text)

    def is_here(self) -> bool:
        """An interface of this node has it."""
        wanted = struct.pack("HH", 4 + len(self.packed), IFA_ADDRESS) + self.packed
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as kernel:
            kernel.send(struct.pack("IHH8xB7x", 24, RTM_GETADDR, NLM_DUMP_REQUEST, 0))
            while True:
                answer = kernel.recv(65536)
                if wanted in answer or struct.unpack_from("H", answer, 4)[0] != RTM_NEWADDR:
                    return wanted in answer

    def connections(self) -> set[str]:
        """Also those of IPv4 clients at an IPv6 socket, and those whose end the client has not yet confirmed."""
        found = set()
        for table, own in (("tcp", self.packed), ("tcp6", (bytes(10) + b"\xff\xff" + self.packed)[-16:])):
            start = f": {swap_words(own).hex().upper()}:"
            for line in kernel_table(table):
                _, near, far, state, _ = line.split(None, 4)
                if start in line and state not in (LISTEN, TIME_WAIT):
                    client = socket.inet_ntop(self.family, swap_words(bytes.fromhex(far[:-5]))[-len(self.packed) :])
                    found.add(f"{int(near[-4:], 16)} {client} {int(far[-4:], 16)}")
        return found

    def tickle(self, connections: set[str]) -> None:
        """A damaged line, or a client that is off, holds back no other."""
        unsent = []
        with socket.socket(self.family, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
            raw.setsockopt(socket.SOL_SOCKET, SO_SNDBUFFORCE, 1024 * MOST_CONNECTIONS)
            raw.bind((self.text, 0))
            for line in connections:
                try:
                    port, client, its_port = line.split()
                    ends = self.packed + socket.inet_pton(self.family, client)
                    raw.sendto(empty_ack(ends, int(port), int(its_port)), socket.MSG_DONTWAIT, (client, 0))
                except (OSError, ValueError, struct.error) as error:
                    unsent.append(f"{line[:60]!r}: {error}")
        if unsent:
            print(f"{len(unsent)} connections could not be reset, such as {unsent[0]}")


def empty_ack(addresses: bytes, port: int, its_port: int) -> bytes:
    """A TCP header. Its checksum adds up the same fields in IPv4 and IPv6."""
    header = struct.pack("!HH8xBBH", port, its_port, 5 << 4, 0x10, 1024)
    total = int.from_bytes(addresses + header, "big") + socket.IPPROTO_TCP + 20
    return header + struct.pack("!H2x", -total % 0xFFFF)


def swap_words(address: bytes) -> bytes:
    """/proc prints every four bytes as a number of this machine."""
    words = f"{len(address) // 4}I"
    return struct.pack(f"!{words}", *struct.unpack(words, address))


def kernel_table(name: str) -> list[str]:
    """A kernel without IPv6 has no table for it."""
    try:
        with open(f"/proc/net/{name}") as table:  # noqa: PTH123 - pathlib is slow to import
            return table.readlines()
    except FileNotFoundError:
        return []


def accepted_count() -> str:
    """PassiveOpens. To read it is cheap, and to list connections takes milliseconds on a large machine."""
    return [line for line in kernel_table("snmp") if line.startswith("Tcp:")][1].split()[6]


def open_list(folder: str, flags: int) -> int:
    """Users may be able to write to the top of the mount, so only a folder of root's own is trusted."""
    if not os.path.ismount(os.path.realpath(folder.rpartition("/")[0])):
        raise OSError("nothing is mounted")
    if flags & os.O_CREAT and not os.path.lexists(folder):
        os.makedirs(folder, 0o755, exist_ok=True)  # noqa: PTH103 - pathlib is slow to import
    opened = os.open(folder, os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        if os.fstat(opened).st_uid or os.fstat(opened).st_mode & 0o022:
            raise OSError("others than root can write there")
        is_database = os.path.lexists(f"{folder}/../PG_VERSION")  # pg_basebackup fails at a file that it cannot read
        return os.open("connections", flags | os.O_NOFOLLOW, 0o644 if is_database else 0o600, dir_fd=opened)
    finally:
        os.close(opened)


def load(folder: str) -> set[str]:
    """Empty at the first start."""
    try:
        with os.fdopen(open_list(folder, os.O_RDONLY), errors="replace") as file:
            return set(file.read(64 * MOST_CONNECTIONS).splitlines()) - {""}
    except OSError as error:
        print(f"no connections to reset from {folder}: {error}")
        return set()


def store(folder: str, connections: set[str]) -> str:
    """Returns why it failed. Whole blocks are overwritten in place, which needs neither the journal nor free space."""
    text = "\n".join(sorted(connections)[:MOST_CONNECTIONS]).encode()
    try:
        with os.fdopen(open_list(folder, os.O_WRONLY | os.O_CREAT | os.O_DSYNC), "wb") as file:
            size = max(os.fstat(file.fileno()).st_size, (len(text) // BLOCK_BYTES + 1) * BLOCK_BYTES)
            file.write(text.ljust(size, b"\n"))
    except OSError as error:
        return f"connections cannot be recorded in {folder}: {error}"
    return ""


def run(address: Address, folder: str, events: socket.socket) -> None:
    """Until the address is gone. A connection is recorded when it is seen twice, so a health check writes nothing."""
    old = recorded = seen = load(folder)
    due = [time.monotonic() + seconds for seconds in TICKLE_SECONDS if old]
    here, counted, trouble = address.is_here(), ["", ""], ""
    while here:
        began = time.process_time()
        if due and due[0] <= time.monotonic():
            address.tickle(old)
            due.pop(0)
        counted.append(accepted_count())
        if counted.pop(0) != counted[-1] or seen - recorded:
            before, seen = seen, address.connections()
            if (seen & before) - recorded:
                recorded = seen | old if due else seen
                told, trouble = trouble, store(folder, recorded)
                if trouble not in ("", told):
                    print(trouble)
        pause = max(POLL_SECONDS, 20 * (time.process_time() - began))
        if select.select([events], [], [], max(0, min(pause, due[0] - time.monotonic())) if due else pause)[0]:
            events.recv(65536)
            here = address.is_here()
    seen = address.connections()
    if seen - recorded:
        print(store(folder, seen | recorded) or "the last connections are recorded")


if __name__ == "__main__":
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as address_events:
        address_events.bind((0, ADDRESS_GROUPS))
        run(Address(sys.argv[1]), sys.argv[2], address_events)
