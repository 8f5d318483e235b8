# Whether LVM starts, and accepts its settings. It reads no disk.
try_lvm() { lvm config --validate >/dev/null && lvm version >/dev/null; }
