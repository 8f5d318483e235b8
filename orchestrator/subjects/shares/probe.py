"""Asks for the parts of the shares that `up` keeps in place."""

from __future__ import annotations

from orchestrator.probes.probe import Probe
from orchestrator.subjects.discovery.files import ANNOUNCER
from orchestrator.subjects.shares.strangers import CLOSED_SAMBA
from orchestrator.subjects.shares.top_folders import TOP_FOLDERS

PROBES = tuple(Probe(one.name, one.look, slow=True) for one in (ANNOUNCER, CLOSED_SAMBA, TOP_FOLDERS))
