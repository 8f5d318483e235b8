"""The scripts of the Debian package. Whether it can be installed: test_deb_installed.py."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

DEB = Path(__file__).parents[2] / "fixtures" / "deb"


def test_a_service_that_does_not_start_again_is_no_failed_upgrade(tmp_path: Path) -> None:
    """dpkg would leave the package half configured."""
    for name in ("adduser", "chown", "chmod", "py3compile", "systemctl", "deb-systemd-invoke"):
        program = tmp_path / name
        program.write_text(f'#!/bin/sh\necho {name} "$1" >>{tmp_path}/done\ntest "$1" != try-restart\n')
        program.chmod(0o755)
    script = (DEB / "postinst").read_text().replace("/run/systemd/system", str(tmp_path))
    done = subprocess.run(
        ["/bin/sh", "-c", script, "postinst", "configure", "0.1.0"], env={"PATH": str(tmp_path)}, check=False
    )
    assert done.returncode == 0
    assert (tmp_path / "done").read_text().endswith("deb-systemd-invoke try-restart\n"), "it asks policy-rc.d"
    assert "chmod" not in (tmp_path / "done").read_text(), "an upgrade keeps the mode of /etc/orchestrate"


def test_each_python_that_the_package_accepts_finds_its_libraries() -> None:
    lowest, above = map(int, re.findall(r"python3 \((?:>=|<<) 3\.(\d+)\)", (DEB / "control").read_text()))
    linked = re.search(r"for release in ([\d. ]+);", (DEB / "build.sh").read_text())
    assert linked is not None
    assert linked[1].split() == [f"3.{minor}" for minor in range(lowest, above)]
