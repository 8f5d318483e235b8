# The group that owns the folders of the shares. It has no members: Samba gives it to each client that a share lets in.
make_shares_group() { # NAME NUMBER
	local group_name group_number
	while IFS=: read -r group_name _ group_number _; do
		case $group_name:$group_number in
		"$1:$2") return 0 ;;
		"$1":*) printf 'the group %s has the number %s here, and shares need %s. Rename it: groupmod -n NEW-NAME %s\n' "$1" "$group_number" "$2" "$1"; return 1 ;;
		*:"$2") printf 'shares need the group number %s, which %s has. Give that group and its files another number\n' "$2" "$group_name"; return 1 ;;
		esac
	done </etc/group
	groupadd -g "$2" "$1"
}
