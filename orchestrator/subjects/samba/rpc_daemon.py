"""Keeps samba-dcerpcd running beside a clustered smbd. It passes name lookups and password changes to its workers.

If smbd starts it on demand, it runs nine programs for the first request after each idle minute, and drops that request if
its worker needs more than 10 s to start. A daemon has no such limit. If the daemon ends, smbd starts it on demand again.
"""

from __future__ import annotations

from collections.abc import Iterator

from orchestrator.config import Config
from orchestrator.config.stack_sections import SambaSection
from orchestrator.layers.node_file import NodeFile
from orchestrator.text.config_syntax_helpers import GENERATED_FILE_NOTICE
from orchestrator.text.node_parts import PLACES

ON_DEMAND = "rpc start on demand helpers"
DROP_IN = f"""\
# {GENERATED_FILE_NOTICE}
# Starts samba-dcerpcd, unless smb.conf says that you do. It listens only on this node, and it ends with smbd.
[Service]
ExecStartPost=-/bin/sh -c 'unset NOTIFY_SOCKET; \\
    testparm -s --parameter-name="{ON_DEMAND}" 2>/dev/null | grep -qx Yes && \\
    exec /usr/libexec/samba/samba-dcerpcd --foreground --libexec-rpcds --option="{ON_DEMAND}=no" \\
    --option=interfaces=lo --option="bind interfaces only=yes" &'
"""


def rpc_daemon_files(config: Config) -> Iterator[NodeFile]:
    """Yield the drop-in for smbd's unit that starts samba-dcerpcd. It is used only with ctdb's addresses, because smbd
    then starts before clients wait for it. It also needs the usual smb.conf, because the daemon reads that file."""
    if (
        config.samba.clustering == "ctdb"
        and config.samba.addresses
        and config.samba.smb_conf == SambaSection().smb_conf
    ):
        yield NodeFile(PLACES["SMBD_DROP_IN"], DROP_IN, ours=True)
