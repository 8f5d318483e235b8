"""The lab's own kernel holds what the scenarios do to it."""

from tests.lab.cluster import N1

KILL_WHILE_FORKING = """
$SIG{CHLD} = "IGNORE";
my @ballast = map { "x" x 400_000 } 1 .. 100;
for (1 .. 150) {
    my $child = fork // die;
    until ($child) { fork or kill "KILL", $$ }
    select undef, undef, undef, 0.01 + $_ / 5000;
    kill "KILL", $child;
}
print "survived";
"""


def test_a_process_that_is_killed_while_it_forks_does_not_end_the_kernel(cluster):
    assert cluster.lab.run(N1, "perl", stdin=KILL_WHILE_FORKING, timeout=300).stdout == "survived"
