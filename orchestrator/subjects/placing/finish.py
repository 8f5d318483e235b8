"""The last step of each command that writes clients' files as root. Runs on a node."""

from __future__ import annotations

import subprocess
from collections.abc import Iterable, Mapping, Sequence

from orchestrator.subjects.quotas.on_node.kernel import KernelQuotas
from orchestrator.subjects.quotas.on_node.share_owner import join_quotas


def finish_writing(mount: str, paths: Iterable[Sequence[str]], grown_bytes: Mapping[int, int] | None = None) -> None:
    """Make these paths count for their quotas, and put them on the disks. `grown_bytes`: what root has written into the
    files of each owner. Raises OSError."""
    if grown_bytes:
        KernelQuotas.of_folder(mount).add_what_root_wrote(grown_bytes)
    join_quotas(mount, paths)
    # twice, because a cache on an SSD keeps the journal's last block in memory until the next flush
    done = subprocess.run(["sync", "-f", mount, mount], capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError(done.stderr.strip())
