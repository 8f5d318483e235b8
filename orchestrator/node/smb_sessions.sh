sessions() { # connections that are established to port 445 (hexadecimal 01BD): a count for IPv4, and one for IPv6
	grep -shc ': [0-9A-F]*:01BD [0-9A-F:]* 01 ' /proc/net/tcp /proc/net/tcp6
}
