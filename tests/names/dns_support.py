"""The set-up that `test_dns.py` shares with other tests."""

from __future__ import annotations

import ipaddress

from orchestrator.names import Address, AddressRecordUpdate
from tests.names.pictures import FIRST, NAME, SECOND, SECOND6


def ips(*texts: str) -> frozenset[Address]:
    return frozenset(ipaddress.ip_address(text) for text in texts)


ALL = ips(FIRST, SECOND, SECOND6)


def records(*wanted: str) -> AddressRecordUpdate:
    return AddressRecordUpdate(NAME, 7, ips(*wanted), ALL - ips(*wanted))
