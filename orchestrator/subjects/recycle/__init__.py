"""The recycle bin: Samba moves deleted files into it, the guard empties it, and `versions restore` reads it."""
