# FOLDER...: a copy in memory takes the place of each one that is read-only, until the next boot.
mkdir -p $IN_MEMORY_DIR || exit
mountpoint -q $IN_MEMORY_DIR || mount -n -t tmpfs -o mode=700,size=25% orchestrate $IN_MEMORY_DIR || exit
for folder; do
	said=$(LC_ALL=C mkdir "$folder/.trial" 2>&1) && rmdir "$folder/.trial"
	case $said in *Read-only*) ;; *) continue ;; esac
	copy=$(mktemp -d $IN_MEMORY_DIR/XXXXXX) || exit # mktemp fills in a free name
	case $folder in /var/lib/*) depth=--recursion ;; *) depth=--no-recursion ;; esac # logs and caches begin empty
	tar -cf "$copy.tar" -C "$folder" --one-file-system --exclude=./reserve --exclude='journal.jsonl.*' $depth . &&
		tar -xpf "$copy.tar" -C "$copy" && rm "$copy.tar" && mount -n --bind "$copy" "$folder" || exit
done
