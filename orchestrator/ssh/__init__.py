"""Commands over SSH: the only place in the program that imports asyncssh or asyncio.

Importing this package is cheap; asyncssh itself (some 0.2 s of CPU) is imported when the first connection is made.

    connection_settings  what a node, an identity and the timeouts are
    transport            one connection per node, opened on first use, kept, shared, replaced when spoiled
    own_node             the transport to the node on which this program runs, without SSH
    local_processes      its child processes, in the place of sessions
    connect              how a connection is made
    connection           one connection: its slots, one command on it, its end
    shell_reuse          which commands go through a connection's warm shell, and what becomes of it
    reusable_shell       the warm shell: one session for many commands, where a session is slow
    session              one command's channel: what came back, and how it is stopped
    open_socket          the socket under a connection: TCP, or a proxy command
    openssh_config       what ssh's own configuration says of a node
    config_shim          that configuration, as asyncssh can read it
    hostkeys             known_hosts, and what exactly is wrong when a key does not match
    client_keys          the user's own private keys, certificates and agent
    sudo                 how a user who is not root becomes root
    translate_errors     every exception of asyncssh and the OS, as an Outcome's reason
    import_asyncssh      asyncssh, imported without what we never use
    line_splitter        bytes to lines, bounded

What the comments say of asyncssh and sshd was measured with asyncssh 2.24 and OpenSSH 9.2.
"""

from orchestrator.ssh.connection_settings import ASKED, Identity, SudoPassword, Target, Timing
from orchestrator.ssh.transport import SshTransport

__all__ = ["ASKED", "Identity", "SshTransport", "SudoPassword", "Target", "Timing"]
