"""The layers of Fedora 14 and RHEL 6: cman, fenced, clvmd and rgmanager, with GFS2 and Samba on them.

Its scripts are sent after those of the modern profile, and replace functions that work differently here: how a service
is started, what LVM is asked."""
