"""Asks for the limit of GFS2's cache, and for the write caches below it."""

from __future__ import annotations

from orchestrator.probes.probe import Probe
from orchestrator.subjects.gfs2.cache_limit import CACHE_LIMIT
from orchestrator.subjects.gfs2.write_cache import WRITE_THROUGH

PROBES = (Probe("cache limit", CACHE_LIMIT.look, slow=True), Probe("write cache", WRITE_THROUGH.look, slow=True))
