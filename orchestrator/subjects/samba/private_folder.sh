# FOLDER USER: smbd runs this as root before it lets a user into a share of private folders. If it fails, the user is refused.
# A folder goes by the user's name and belongs to the user's number, so a new user does not get the files of a removed one of that name.
# Needs: node/lease.sh
PATH=/usr/sbin:/usr/bin:/sbin:/bin
case $2 in '' | .* | */*) exit 1 ;; esac
cd -P "$1" && uid=$(id -u -- "$2") || exit
own=./$2
read_owner() { if [ -L "$own" ] || [ -f "$own" ]; then owner=other; else owner=$(stat -c %u "$own" 2>/dev/null); fi; } # into $owner

read_owner
[ "$owner" != "$uid" ] || exit 0
exec 9<. && flock -w 20 9 || exit # a client opens several connections at once. On GFS2 the lock holds for both nodes
read_owner
case $owner in
"$uid") exit 0 ;;
0 | '') ;; # root has made it for this user, or a power cut came before it got its owner
*) mv -T --backup=numbered "$own" "$own (owner $owner)" || exit ;;
esac
{ [ -d "$own" ] || mkdir -m 700 "$own"; } && chmod 700 "$own" && chown -h "$uid" "$own" && sync "$own" .
