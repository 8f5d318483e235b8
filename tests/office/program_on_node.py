"""The nodes' program in a container, which has no thin pool. A tmpfs with a copy of the share stands for each version."""

import runpy
import subprocess
import sys
import time

from orchestrator.subjects.versions import guard, hiding, on_node, places, store
from states.subjects.versions.room import PoolUse

GIB = 1 << 30
store.VersionStore.read_volume = lambda _: store.ThinVolume(
    80 * GIB, GIB, "pool", PoolUse(100 * GIB, 90 * GIB, 1, "rw")
)
store.VersionStore.passes_discards_down = lambda *_: False
guard.PoolGuard._tidy = lambda _: None
hiding.HiddenExchange._tell = lambda *_: None


def take():
    while (at := int(time.time())) in on_node.open_store()[1].mounted_versions():
        time.sleep(1 - time.time() % 1)  # until the next second, which is a version's name
    places.version_folder("files", at).mkdir(parents=True)
    with hiding.place_to_mount("files", at) as place:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "version", place], check=True)
        subprocess.run(["cp", "-a", "/srv/files/all", place], check=True)
        subprocess.run(["mount", "-o", "remount,ro", place], check=True)
    places.CHANGED_FILE.touch()


if sys.argv[1] == "take":
    take()
elif sys.argv[1] == "drop":
    with hiding.covers.changing():
        on_node.open_store()[1]._unmount(int(sys.argv[2]))
elif sys.argv[1] == "list":
    print(*on_node.open_store()[1].mounted_versions())
else:
    del sys.argv[:2]
    sys.modules.pop(sys.argv[0], None)
    runpy.run_module(sys.argv[0], run_name="__main__")
