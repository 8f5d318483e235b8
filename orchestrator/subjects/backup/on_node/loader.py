"""The program that a node starts. Nothing is installed there, so each request brings the other modules' source.

A call has its request on stdin, as JSON. A job has it in the file that its argument names.
"""

import json
import sys
from pathlib import Path
from types import ModuleType

PACKAGE = "orchestrator.subjects.backup.on_node"
MODULES = tuple(
    f"{PACKAGE}.{name}"
    for name in ("failure", "files", "mounts", "record", "restic", "fetch", "job", "backup_job", "restore_job", "calls")
)
"""Each one imports only those before it, with `from MODULE import NAME`. The last one has `main`."""
FILE_MODULES = (
    "orchestrator.subjects.placing.on_node",
    "orchestrator.subjects.clients.holders",
    *(f"{PACKAGE}.{name}" for name in ("lookup", "comparison", "file_job", "file_calls")),
)
"""They follow MODULES in a request about single files, and need Python 3.9."""


def load_and_run() -> None:
    """Load the modules that the request brings, and run the call or the job. An import finds a module in `sys.modules`
    without its packages."""
    is_job = len(sys.argv) > 1
    request = json.loads(Path(sys.argv[1]).read_text() if is_job else sys.stdin.read())
    for name, source in request["modules"].items():
        module = sys.modules[name] = ModuleType(name)
        exec(compile(source, f"{name}.py", "exec"), vars(module))  # noqa: S102 - our own source
    module.main(request, is_job=is_job)


if __name__ == "__main__":
    load_and_run()
