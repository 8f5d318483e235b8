"""The set-up that `test_monitoring_docs.py` shares with other tests."""

from __future__ import annotations

import re
from pathlib import Path

from states.subjects.symptoms.problems import ALARM_KINDS

ROOT = Path(__file__).parents[2]
ONLY_FOR_CHECK = re.compile(
    r"cli/check|probes/(?!probe_alarms)|findings|boot_|client_access|corosync_token|fence_handler_limits|drift/|symptoms/|comparison/|domain/"
    r"|connections/|shares/|discovery/|gfs2/|preparation/"
)
WEAK_SET_UPS = {
    "disk-unknown",
    "disk-worn",
    "exports-left",
    "no-time-sync",
    "unused-disk",
    "flusher-missing",
    "guesses-unslowed",
    "handler-missing",
    "mount-top-open",
    "mounted-sync",
    "quota-user-unknown",
    "recovery-unread",
    "risky-setting",
    "shares-untried",
    "usual-clients-refused",
    "ups-battery-short",
    "thin-pool-small",
    "updates-not-held",
    "witness-depends-on-node",
    "witness-forgets-keys",
    "weak-watchdog",
    "unstoppable-watchdog",
}


def names_of_alarms() -> set[str]:
    """The codes of all kinds of problem, except those that only `check` finds."""
    files = (path for room in ("states", "orchestrator") for path in (ROOT / room).rglob("*.py"))
    sources = (path.read_text() for path in files if not ONLY_FOR_CHECK.search(str(path.relative_to(ROOT))))
    codes = {code for text in sources for code in re.findall(r'ProblemKind\(\s*"([^"]+)"', text)}
    return codes - WEAK_SET_UPS | {kind.code for kind in ALARM_KINDS}
