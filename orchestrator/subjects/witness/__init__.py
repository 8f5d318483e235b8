"""The witness: the rounds on the nodes, the nodes' logins on the device, and the guard that makes a loser leave."""
