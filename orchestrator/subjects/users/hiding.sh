# Keeps the server's folder from the owner's own shares. Its mode does not stop a share that acts as root.
# Samba forgets a share's options with a colon when its section begins again, so they are repeated.
# Needs: subjects/users/act.sh
hiding_sections() { # for each share of smb.conf that has the folder in it
	owners_smb_conf | with_smb_conf testparm --skip-logic-checks 2>/dev/null | awk -v folder="$server_folder" -v name="${server_folder##*/}" '
	function end_section() {
		if (section == "[global]") { all_veto = veto; all_path = path }
		else if (path != "" && index(folder, path) == 1) print section "\n\tveto files = /" name "/" veto of_modules
	}
	/^\[/ { end_section(); section = $0; veto = all_veto; path = all_path; of_modules = "" }
	/^\t[^=]*:[^=]* =/ { of_modules = of_modules "\n" $0 }
	sub(/^\tveto files = *\/?/, "") { veto = $0 }
	sub(/^\tpath = /, "") { path = $0 "/"; gsub(/"|%.*/, "", path); gsub(/\/(\.?\/)+/, "/", path) }
	END { end_section() }'
}

# The wanted text goes into $hiding.
is_folder_hidden() { hiding=$(hiding_sections) && [ "$hiding" = "$(cat $HIDING_FILE 2>/dev/null)" ]; }
hide_folder() { is_folder_hidden || { printf '%s\n' "$hiding" | replace_durably $HIDING_FILE && reload_running_smbd; }; }

reload_running_smbd() { # the answer to the ping comes after the reload
	! grep -qsx smbd /proc/[0-9]*/comm || { smbcontrol -s "$smb_conf" smbd reload-config && smbcontrol -s "$smb_conf" smbd ping; } >/dev/null
	return 0 # each new connection reads the files as well
}
