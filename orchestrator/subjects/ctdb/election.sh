# ctdb misses a dead leader only after its "leader timeout", although the fence has settled the matter seconds before.
# No command of ctdb starts an election. So this sends the message with which one node tells another of an election: "the leader is unknown".
# The cluster lock still decides. A node that holds it keeps it, and a node that cannot get it does not lead.
# Without python3, or with a ctdb that does not know the message, the time-out starts the election.
CTDB_SOCKET=/run/ctdb/ctdbd.socket

call_election() {
	[ -S $CTDB_SOCKET ] && command -v python3 >/dev/null || return 0
	timeout -k 1 10 python3 -IS - $CTDB_SOCKET <<'END'
import socket, struct, sys
MAGIC, VERSION, MESSAGE, THIS_NODE = 0x43544442, 1, 5, 0xF0000001
ABOUT_LEADER, UNKNOWN = 0xF101000000000000, 0xFFFFFFFF
body = struct.pack("=QII", ABOUT_LEADER, 4, UNKNOWN)
header = struct.pack("=8I", 32 + len(body), MAGIC, VERSION, 0, MESSAGE, THIS_NODE, THIS_NODE, 0)
with socket.socket(socket.AF_UNIX) as ctdb:
    ctdb.connect(sys.argv[1])
    ctdb.sendall(header + body)
    ctdb.shutdown(socket.SHUT_WR)
    ctdb.recv(1)  # ctdb hangs up when it has read all
END
}
