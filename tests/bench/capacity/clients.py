"""The clients of one measurement. Each has a folder of its own, and sends its next request as soon as it has an answer.

    python -m tests.bench.capacity.clients LOAD SECONDS SHARE USER PASSWORD ADDRESS...

The clients take turns at the addresses. The program prints an empty line once all have warmed up. At the end it prints
a line of JSON, with the pieces of work that were done at each address since then. It logs off after a line on stdin.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import cycle, product
from random import Random

from attrs import define, frozen

from tests.bench.capacity import smb3

CLIENTS, FOLDERS, FILES_IN_FOLDER, SMALL_KIB, LARGE_MIB = 8, 5, 20, 16, 8
MIB = 1 << 20


@define
class Client:
    """Each method is one piece of work."""

    number: int
    log_in: Callable[[], smb3.Session]
    session: smb3.Session
    leases: bool
    random: Random

    def make_files(self) -> None:
        """Through Samba, so that they have their ACLs."""
        own, folders = f"client{self.number}", [f"client{self.number}/{one}" for one in range(FOLDERS)]
        for folder in (own, *folders):
            handle = self.session.open(folder, smb3.LIST_FOLDER, disposition=smb3.OPEN_IF, kind=smb3.IS_FOLDER)
            self.session.close(handle)
        for folder, number in product(folders, range(FILES_IN_FOLDER)):
            self._write(f"{folder}/file{number}", SMALL_KIB << 10)
        self._write(f"{own}/large", LARGE_MIB * MIB)

    def read_small_file(self) -> None:
        handle = self.session.open(self._any_file(), smb3.READ_FILE, lease=self.leases)
        assert self.session.read(handle, 0, SMALL_KIB << 10) == SMALL_KIB << 10
        self.session.close(handle)

    def read_large_file(self) -> None:
        handle = self.session.open(f"client{self.number}/large", smb3.READ_FILE, lease=self.leases)
        assert sum(self.session.read(handle, one * MIB, MIB) for one in range(LARGE_MIB)) == LARGE_MIB * MIB
        self.session.close(handle)

    def list_folder(self) -> None:
        handle = self.session.open(self._any_folder(), smb3.LIST_FOLDER, kind=smb3.IS_FOLDER)
        assert self.session.count_names(handle) == FILES_IN_FOLDER + len((".", ".."))
        self.session.close(handle)

    def look_at_file(self) -> None:
        self.session.close(self.session.open(self._any_file(), smb3.READ_ATTRIBUTES))

    def write_small_file(self) -> None:
        self._write(self._any_file(), SMALL_KIB << 10)

    def log_in_and_off(self) -> None:
        self.log_in().log_off()

    def work_in_office(self) -> None:
        pieces = self.read_small_file, self.look_at_file, self.list_folder, self.write_small_file
        self.random.choices(pieces, weights=(5, 3, 1, 1))[0]()

    def _write(self, path: str, size: int) -> None:
        handle = self.session.open(path, smb3.WRITE_FILE, disposition=smb3.OVERWRITE_IF, lease=self.leases)
        self.session.write(handle, self.random.randbytes(size))
        self.session.close(handle)

    def _any_folder(self) -> str:
        return f"client{self.number}/{self.random.randrange(FOLDERS)}"

    def _any_file(self) -> str:
        return f"{self._any_folder()}/file{self.random.randrange(FILES_IN_FOLDER)}"


@frozen
class Load:
    """`leases`: each open of a file asks for a lease and a durable handle, as Windows does."""

    piece: Callable[[Client], None]
    leases: bool = True
    warm_up_pieces: int = 3


LOADS = {
    "small reads": Load(Client.read_small_file),
    "small reads, no leases": Load(Client.read_small_file, leases=False),
    "listings": Load(Client.list_folder),
    "large reads": Load(Client.read_large_file),
    "logins": Load(Client.log_in_and_off),
    "office": Load(Client.work_in_office),
    "office, no leases": Load(Client.work_in_office, leases=False),
}
PREPARATION = {"making files": Load(Client.make_files, warm_up_pieces=1)}


def main(load_name: str, seconds: str, share: str, user: str, password: str, *addresses: str) -> None:
    load, address_of = {**LOADS, **PREPARATION}[load_name], dict(zip(range(CLIENTS), cycle(addresses), strict=False))

    def warmed_up(number: int) -> Client:
        log_in = partial(smb3.Session, address_of[number], share, user, password)
        client = Client(number, log_in, log_in(), load.leases, Random(number))
        for _ in range(load.warm_up_pieces):
            load.piece(client)
        return client

    def work(client: Client) -> int:
        pieces = 0
        while time.monotonic() < ends_at:
            load.piece(client)
            pieces += 1
        return pieces

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients, done = list(pool.map(warmed_up, address_of)), dict.fromkeys(addresses, 0)
        print(flush=True)
        ends_at = time.monotonic() + float(seconds)
        for number, pieces in enumerate(pool.map(work, clients)):
            done[address_of[number]] += pieces
    print(json.dumps(done), flush=True)
    input()
    for client in clients:
        client.session.log_off()


if __name__ == "__main__":
    main(*sys.argv[1:])
