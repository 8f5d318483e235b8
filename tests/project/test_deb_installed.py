"""The Debian package in a fresh Debian 12 and 13: it is installed beside python3-fixtures, used, and removed."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fixtures.lab.apt import SUITES, sources

ROOT = Path(__file__).parents[2]
USED = """
useradd -m somebody
su somebody -c 'cd; orchestrate demo --simulated; orchestrate explain StandAlone'
orchestrate explain grafana.json | cmp - /usr/share/drbd-orchestrate/grafana.json
orchestrate explain prometheus-rules.yaml | cmp - /usr/share/drbd-orchestrate/prometheus-rules.yaml
/usr/lib/drbd-orchestrate/bin/python3 -c 'import apprise; assert apprise.Apprise().add("ntfy://localhost/a")'
orchestrate --version | grep '^commit [0-9a-f]'
python3 -c 'import fixtures; fixtures.TempDir'
zgrep -q splitbrain /usr/share/man/man1/orchestrate-recover-splitbrain.1.gz
bash -c '. /usr/share/bash-completion/completions/orchestrate; complete -p orchestrate'
COMP_WORDS='orchestrate superv' COMP_CWORD=1 _ORCHESTRATE_COMPLETE=bash_complete orchestrate | grep -x plain,supervise
systemd-analyze verify --man=no /usr/lib/systemd/system/orchestrate.service
dpkg --purge drbd-orchestrate
test ! -e /usr/lib/drbd-orchestrate
test ! -e /etc/orchestrate
test -z "$(find /usr -name '*orchestrate*')"
"""


@pytest.fixture(scope="module")
def package() -> Path:
    subprocess.run([ROOT / "fixtures/deb/build.sh", sys.executable], check=True, timeout=600)
    return max((ROOT / "dist").glob("*.deb"), key=lambda file: file.stat().st_mtime)


@pytest.mark.long
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("suite", SUITES)
def test_installed_used_and_removed(package: Path, suite: str, tmp_path: Path) -> None:
    (tmp_path / "used").write_text(USED)
    argv = [
        "mmdebstrap",
        "--variant=apt",
        "--hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount",
        f"--include={package}",
        "--include=python3-fixtures,systemd,procps",
        f'--customize-hook=chroot "$1" sh -exc "$(cat {tmp_path}/used)"',
        suite,
        "/dev/null",
        "-",
    ]
    done = subprocess.run(argv, input=sources(suite), capture_output=True, text=True, timeout=600)
    said = done.stdout + done.stderr
    assert done.returncode == 0, said
    assert said.count("│ DualPrimary │") == 2, said  # `up` ends with it, `status` sees it
