"""Records in a DNS zone, by dynamic update (RFC 2136) signed with a TSIG key (RFC 8945).

One message takes away what is unwanted and adds what is wanted: the server does all of it or nothing. Single records
are named, never a whole set, so others' records of the same name stay. It goes over TCP: either the server has the
message, or the connection says that it has not. Afterwards the server is asked what it has: an update of a name that is
an alias is answered with NOERROR and ignored (RFC 2136 3.4.2.2).
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import anyio
import dns.exception
import dns.message
import dns.name
import dns.rcode
import dns.tsig
import dns.update
from anyio.streams.buffered import BufferedByteReceiveStream
from attrs import frozen

from orchestrator.config.supervise import NamesSection
from orchestrator.names import Address, AddressRecordUpdate, NamePublishError, dns_record_type, sorted_addresses
from orchestrator.names.resolve import connect_to_first_reachable

HEADER_BYTES = 12
"""Bytes of a DNS message's header; the fourth one ends with the answer's code."""
REFUSALS = {
    dns.rcode.NOTAUTH: ("NOTAUTH", "has the zone another name, or another server, or does this one not take the key?"),
    dns.rcode.REFUSED: ("REFUSED", "allow this key to update the zone, on the server"),
    dns.rcode.NOTZONE: ("NOTZONE", "`name` is not in `zone`"),
    dns.rcode.SERVFAIL: ("SERVFAIL", "look into the server's log"),
}
LONG_NAMES = {"hmac-md5": "HMAC-MD5.SIG-ALG.REG.INT."}
"""What RFC 8945 calls an algorithm that servers and their tools call by a short name."""
TSIG_ERRORS: dict[type[Exception], tuple[str, str]] = {
    dns.tsig.PeerBadKey: ("it does not know the key {name}", "compare key_name and key_algorithm with the server's"),
    dns.tsig.PeerBadSignature: ("the signature by {name} is wrong", "compare key_file with the server's secret"),
    dns.tsig.PeerBadTime: ("its clock and ours differ too much", "set the clocks: a signature lasts for five minutes"),
}


@frozen
class DnsUpdateBackEnd:
    """Updates at one server. `key_file` is read every time: a mended or renewed key needs no restart."""

    names: NamesSection
    key_file: Path | None = None

    async def read_addresses(self) -> frozenset[Address] | None:
        """See NamePublishingBackEnd. None: this server takes updates, and answers no questions."""
        async with self._connect_to_server() as server:
            return await self._query_addresses(server)

    async def publish_records(self, records: AddressRecordUpdate) -> None:
        """See NamePublishingBackEnd."""
        update = dns.update.UpdateMessage(dns.name.from_text(self.names.zone))
        name = dns.name.from_text(records.name)
        for address in sorted_addresses(records.unwanted):
            update.delete(name, dns_record_type(address), str(address))
        for address in sorted_addresses(records.wanted):
            update.add(name, records.ttl, dns_record_type(address), str(address))
        async with self._connect_to_server() as server:
            answer = await self._send_and_check_answer(server, update)
            if answer.rcode() != dns.rcode.NOERROR:
                raise self._error_for_rcode(answer.rcode())
            found = await self._query_addresses(server)
        if found is not None and (records.wanted - found or records.unwanted & found):
            shown = ", ".join(str(one) for one in sorted_addresses(found)) or "no address"
            raise NamePublishError(
                f"{self._server_address} took the update, and {records.name} has {shown}",
                "is the name an alias (CNAME) there?",
            )

    @property
    def _server_address(self) -> str:
        return f"{self.names.server}:{self.names.port}"

    async def _query_addresses(self, server: _DnsTcpConnection) -> frozenset[Address] | None:
        found: set[Address] = set()
        for wanted in ("A", "AAAA"):
            answer = await self._send_and_check_answer(
                server, dns.message.make_query(dns.name.from_text(self.names.name), wanted)
            )
            if answer.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
                return None
            found |= {
                ipaddress.ip_address(data.address)
                for rrset in answer.answer
                for data in rrset
                if rrset.name == dns.name.from_text(self.names.name) and hasattr(data, "address")
            }
        return frozenset(found)

    async def _send_and_check_answer(
        self, server: _DnsTcpConnection, message: dns.message.Message
    ) -> dns.message.Message:
        """One question and its answer, both signed where there is a key. Raises NamePublishError."""
        key = self._load_tsig_key()
        if key is not None:
            message.use_tsig(key, algorithm=key.algorithm)
        wire = await server.send_and_receive(message.to_wire())
        try:
            answer = dns.message.from_wire(wire, keyring=message.keyring, request_mac=message.mac)
        except dns.exception.DNSException as error:
            # a refusal need not be signed to be believed
            if type(error) not in TSIG_ERRORS and len(wire) >= HEADER_BYTES and wire[3] & 15:
                raise self._error_for_rcode(dns.rcode.Rcode(wire[3] & 15)) from error
            seen, remedy = TSIG_ERRORS.get(
                type(error), (f"its answer cannot be read ({type(error).__name__}: {error})", "")
            )
            raise NamePublishError(
                f"{self._server_address}: {seen.format(name=self.names.key_name)}", remedy
            ) from error
        if not message.is_response(answer):
            raise NamePublishError(f"{self._server_address}: its answer is to another question")
        if key is not None and not answer.had_tsig:
            raise NamePublishError(
                f"{self._server_address}: its answer ({dns.rcode.to_text(answer.rcode())}) is not signed",
                "does it know the key?",
            )
        return answer

    def _error_for_rcode(self, code: dns.rcode.Rcode) -> NamePublishError:
        word, remedy = REFUSALS.get(code, (dns.rcode.to_text(code), ""))
        return NamePublishError(f"{self._server_address} refuses {self.names.name}: {word}", remedy)

    def _load_tsig_key(self) -> dns.tsig.Key | None:
        if self.key_file is None:
            return None
        try:
            secret = parse_tsig_secret(self.key_file.read_text())
            algorithm = LONG_NAMES.get(self.names.key_algorithm, self.names.key_algorithm)
            return dns.tsig.Key(self.names.key_name, secret, algorithm)
        except OSError as error:
            seen = f"the key file {self.key_file} cannot be read: {error.strerror}"
            raise NamePublishError(seen, "correct it; it is read again each time") from error
        except ValueError as error:  # binascii's, too
            seen = f"the key file {self.key_file} holds no key: {error}"
            raise NamePublishError(seen, "it holds base64, or what tsig-keygen or keymgr wrote") from error

    @asynccontextmanager
    async def _connect_to_server(self) -> AsyncIterator[_DnsTcpConnection]:
        """A connection to the server. Everything together has `timeout` seconds."""
        try:
            with anyio.fail_after(self.names.timeout):
                async with await connect_to_first_reachable(self.names.server, self.names.port) as stream:
                    yield _DnsTcpConnection(stream, BufferedByteReceiveStream(stream))
        except TimeoutError as error:
            seen = f"{self._server_address} did not answer within {self.names.timeout:g} s"
            raise NamePublishError(seen, "is it overloaded, or cut off?") from error
        except (OSError, UnicodeError) as error:  # no host has such a name
            why = getattr(error, "strerror", None) or error
            raise NamePublishError(f"{self._server_address} cannot be reached: {why}", "is it running?") from error
        except (anyio.IncompleteRead, anyio.EndOfStream, anyio.BrokenResourceError, anyio.ClosedResourceError) as error:
            raise NamePublishError(
                f"{self._server_address} hung up without an answer", "look into the server's log"
            ) from error


@frozen
class _DnsTcpConnection:
    """A connection on which messages go as RFC 1035 4.2.2 has it: two bytes of length before each."""

    stream: Any
    buffered: BufferedByteReceiveStream

    async def send_and_receive(self, wire: bytes) -> bytes:
        await self.stream.send(len(wire).to_bytes(2, "big") + wire)
        length = int.from_bytes(await self.buffered.receive_exactly(2), "big")
        return await self.buffered.receive_exactly(length)


def parse_tsig_secret(text: str) -> str:
    """The secret in a key file: `secret "BASE64";` as tsig-keygen writes it, `secret: BASE64` as keymgr does, or BASE64
    alone."""
    found = re.search(r"""\bsecret:?\s+"?([A-Za-z0-9+/=]+)""", text)
    return found[1] if found else text.strip()
