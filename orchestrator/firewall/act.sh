# Letting the other nodes in.
open_port() { # COMMAND...: each argument is one whole command that was shown in the plan
	local command
	for command; do sh -c "$command" || return; done
}
