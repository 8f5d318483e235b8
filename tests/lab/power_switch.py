"""A power switch in the lab's network that the test itself is, and the fence agent that asks it."""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from fixtures.lab import Lab, relay

HOST, PORT = "10.99.0.1", 7100
ABOUT = (
    '<resource-agent name="fence_lab"><parameters><parameter name="plug"/></parameters><actions>'
    + "".join(f'<action name="{name}"/>' for name in ("on", "off", "status", "monitor", "metadata"))
    + "</actions></resource-agent>"
)
"""What Pacemaker asks an agent for before it uses it."""
AGENT = f"""\
#!/usr/bin/perl
# As the agents of fence-agents: options on stdin; 0: done, 2: a status of off.
use strict; use IO::Socket::INET;
my %given = map {{ chomp; split /=/, $_, 2 }} grep {{ /=/ }} <STDIN>;
if ($given{{action}} eq 'metadata') {{ print '{ABOUT}'; exit 0 }}
my $monitor = $given{{action}} =~ s/monitor/status/;
my $switch = IO::Socket::INET->new(PeerAddr => '{HOST}', PeerPort => {PORT}, Timeout => 5) or die "no answer from the power switch\\n";
print $switch "$given{{action}} $given{{plug}}\\n";
my $said = <$switch>; chomp $said;
print "Status: $said\\n";
exit 0 if $monitor; # the switch itself is asked for
exit($given{{action}} eq 'status' && $said eq 'OFF' ? 2 : $said eq uc($given{{action}} eq 'status' ? 'on' : $given{{action}}) ? 0 : 1);
"""
INSTALL = f"cat >/usr/sbin/fence_lab <<'END'\n{AGENT}END\nchmod 755 /usr/sbin/fence_lab; sync"
FENCE = """
[node.{name}.fence]
agent = "fence_lab"
options = {{plug = "{name}"}}
"""


@contextmanager
def power_switch(lab: Lab) -> Iterator[list[str]]:
    """Switches nodes for as long as the context lasts. Yields what it was asked for."""
    asked: list[str] = []
    with relay.open_socket(lab.layout.relay_socket, 5) as door:
        door.settimeout(None)
        # connections of an earlier test may not be forgotten yet
        door.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        door.bind((HOST, PORT))
        door.listen()

        def serve() -> None:
            while True:
                client, _ = door.accept()
                with client, client.makefile("rw") as line:
                    words = line.readline().split()
                    if words[:1] == ["end"]:
                        return
                    asked.append(" ".join(words))
                    action, node = words
                    if action == "off":
                        lab.power_off(node)
                    elif action == "on":
                        lab.power_on(node)
                    line.write("ON\n" if lab.is_on(node) else "OFF\n")

        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield asked
        finally:
            with relay.open_socket(lab.layout.relay_socket, 5) as last:
                last.connect((HOST, PORT))
                last.sendall(b"end\n")
            thread.join()
