# The trial of what ctdb starts when the other node fails.
# Needs: subjects/rehearsal/trials.sh subjects/rehearsal/units.sh

try_ctdb() {
	local folder helper
	for folder in /usr/libexec/ctdb /usr/lib/*/ctdb /usr/lib64/ctdb /usr/lib/ctdb; do [ ! -e "$folder/ctdb-eventd" ] || break; done
	[ -e "$folder/ctdb-eventd" ] || refuse "ctdb's helper programs are missing"
	for helper in recovery takeover mutex_fcntl lock; do
		need_programs "$folder/ctdb_${helper}_helper"
		need_libraries "$folder/ctdb_${helper}_helper"
	done
	need_programs ctdb
	[ -r /etc/ctdb/functions ] || refuse '/etc/ctdb/functions is missing'
	[ ! -e /etc/ctdb/public_addresses ] || need_programs /etc/ctdb/events/legacy/10.interface.script # it adds the addresses
}
