"""Writes the flusher's unit, program and settings for one node. Pure, but for reading that program."""

from __future__ import annotations

import hashlib
import json
from functools import cache

from orchestrator.config import Config
from orchestrator.config.mount_options import is_sync_written
from orchestrator.subjects.flusher.on_node.settings import Settings
from orchestrator.subjects.flusher.samba_lines import flushes_after_fsync, is_audited, is_flushed
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES
from orchestrator.text.read_shell_scripts import PACKAGE

UNIT, FOLDER = PLACES["FLUSHER_UNIT"], PLACES["FLUSHER_FOLDER"]
UNIT_PATH = f"/etc/systemd/system/{UNIT}.service"
MAIN = """\
import pathlib, sys
from orchestrator.subjects.flusher.on_node.main import main
main(pathlib.Path(sys.argv[0]), sys.argv[1])
"""
UNIT_TEXT = """\
# {notice}
# Its files: {version}
[Unit]
Description=orchestrate: makes Samba wait until a change is on the disks
Before=smbd.service smb.service {supervisor}.service {hand_over}.service
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStartPre=-/sbin/modprobe -q fuse
ExecStart=/usr/bin/python3 -IS {folder} serve
ExecStopPost=/usr/bin/python3 -IS {folder} stand-down
Environment=LC_ALL=C.UTF-8
FileDescriptorStoreMax=2
Restart=always
RestartSec=5
WatchdogSec=30
TimeoutStopSec=150
OOMScoreAdjust=-1000

[Install]
WantedBy=multi-user.target
"""


def flusher_settings(config: Config, node: str) -> Settings:
    """A mount keeps a `sync` that the owner has written into its options."""
    shares = config.share.values()
    flushed = {one.service or one.filesystem for one in shares if is_flushed(config, one)}
    mounts = {name: mount for name, mount in config.mounts.items() if name in flushed}
    gfs2 = [mount for name, mount in mounts.items() if config.has_gfs2 and not is_sync_written(config, name)]
    dirsync = [] if config.has_gfs2 else list(mounts.values())
    return Settings(
        node=node,
        smb_conf=config.samba.smb_conf,
        gfs2_mounts=gfs2,
        dirsync_mounts=dirsync,
        unflushed_shares=[name for name, one in config.share.items() if not one.sync],
        audits=any(is_audited(config, one) for one in shares),
        journaled_mounts=[
            one for one in config.mounts.values() if flushes_after_fsync(config) and one not in (*gfs2, *dirsync)
        ],
        has_cache=bool(config.prepare.cache),
        has_gfs2=config.has_gfs2,
    )


@cache
def _program() -> dict[str, str]:
    sources = (*sorted((PACKAGE / "subjects/flusher/on_node").glob("*.py")), PACKAGE / "text/node_records.py")
    named = {f"orchestrator/{one.relative_to(PACKAGE)}": one.read_text("utf-8") for one in sources}
    return {"__main__.py": MAIN, "orchestrator/__init__.py": "", **named}


def flusher_files(config: Config, node: str) -> dict[str, str]:
    """Return the files by their paths below FOLDER."""
    settings, mounts = flusher_settings(config, node), "".join(f"{one}\n" for one in config.mounts.values())
    return {**_program(), "settings.json": json.dumps(settings._asdict()), "mounts": mounts}


def flusher_unit(config: Config, node: str) -> str:
    """The unit has a digest of the files, so it changes whenever a file changes."""
    return UNIT_TEXT.format(
        notice=GENERATED_FILE_NOTICE,
        version=hashlib.sha256(repr(flusher_files(config, node)).encode()).hexdigest()[:16],
        folder=FOLDER,
        supervisor=PLACES["SUPERVISOR_UNIT"],
        hand_over=PLACES["HAND_OVER_UNIT"],
    )
