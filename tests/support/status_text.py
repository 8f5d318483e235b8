"""What `status` prints for some facts."""

from orchestrator.probes.health import verdict_of
from orchestrator.render.status import print_all_that_was_seen, print_lines, screen_lines


def print_status_of(config, facts, stream, *, why=False, brief=False):
    """As with --layers, unless `why` or `brief`."""
    verdict = verdict_of(config, facts)
    if brief:
        print_lines(screen_lines(config, facts, verdict), stream)
    else:
        print_all_that_was_seen(config, facts, verdict, stream, why=why)
