# Samba enters a share's folder as the client's user, so each folder above it has to let users pass.
# shellcheck disable=SC2012 # stat and find do not tell whether there is an ACL
admits_only_root() { # FOLDER: with an ACL, the group's bits are its mask
	case $(LC_ALL=C ls -ldnL -- "$1" 2>/dev/null | awk 'NR == 1 { print $1, $3, $4 }') in
	d?????[-S]??[-T]*" 0 "* | d????????[-T]" 0 0" | d????????[-T]". 0 0") ;;
	*) return 1 ;;
	esac
}
