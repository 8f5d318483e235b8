"""The page in Chromium beside real kernels: a cut cable, an alarm with its command, and a copy."""

from __future__ import annotations

import re
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from fixtures.web.browser import Browser
from tests.lab.cluster import N1, N2, Cluster

SOON = 1.0
"""Seconds from a kernel's word to the page."""
NOTE = """
    window.seen = {};
    new MutationObserver(() => {
        if (document.querySelector('.link.apart, .link.trying')) seen.apart ??= Date.now() / 1000;
        const percent = parseInt(document.querySelector('.progress b')?.textContent);
        if (percent >= 0) (seen.percents ??= new Set()).add(percent);
    }).observe(document.getElementById('main'), { childList: true, subtree: true, attributes: true, characterData: true })"""
COMMAND = """[...document.querySelectorAll('.command code')].map((one) => one.textContent)
    .find((one) => one.includes('recover-splitbrain'))"""
APART = "while grep -q 'cs:Connected' /proc/drbd; do sleep 0.05; done"


@contextmanager
def watched(pair: Cluster) -> Iterator[Browser]:
    """`orchestrate watch --web`, opened in a browser."""
    with pair.start("watch", "--web") as process:
        try:
            assert process.stdout is not None
            address = re.search(r"http://\S+", process.stdout.readline())
            assert address
            with Browser() as browser:
                browser.open(address[0])
                browser.until("!!document.querySelector('.link.equal')")
                browser.run(NOTE)
                yield browser
        finally:
            process.send_signal(signal.SIGTERM)


@pytest.mark.timeout(600)
def test_a_cable_an_alarm_and_a_copy(pair: Cluster) -> None:
    with watched(pair) as browser, ThreadPoolExecutor(1) as pool:
        told = pool.submit(lambda: (pair.sh(N1, APART), time.time())[1])
        pair.lab.cut(N1)
        late = browser.until("seen.apart") - told.result()
        assert late < SOON
        pair.lab.heal()
        typed = browser.until(COMMAND)
        assert typed.startswith(f"orchestrate -c {pair.config()} recover-splitbrain r0 --victim "), (
            "both can still write"
        )
        assert pair.run("recover-splitbrain", "r0").code == 0
        browser.until(f"!({COMMAND}) && !!document.querySelector('.link.equal')")

        pair.sh(
            N2,
            "drbdadm secondary r0; drbdsetup disk-options 1 --c-plan-ahead 0 --resync-rate 8M; drbdadm invalidate r0",
        )
        browser.until("seen.percents?.size > 2")
        browser.until("!document.querySelector('.progress') && !!document.querySelector('.link.equal')")
        assert browser.errors == []
        print(
            f"the page showed the cut cable {late:.2f} s after the kernel; the alarm's command: {typed}; "
            f"the copy's percents: {browser.run('[...seen.percents]')}"
        )
