"""Types commands for a pair of containers."""

from __future__ import annotations

import io
import json
from contextlib import redirect_stderr, redirect_stdout
from unittest import mock

import pytest

from orchestrator.cli import main
from tests.users import pair_support

HAND_MADE = pair_support.CLUSTER.partition("[share.")[0]
DESCRIBED = (
    f'{HAND_MADE}address = "10.99.0.50/24"\n[share.office]\npath = "all"\n[export.mail]\nwrite = ["10.99.0.40"]\n'
)


class Pair(pair_support.Pair):
    def __init__(self, folder, nodes, cluster):
        super().__init__(folder, nodes)
        self.path.write_text(cluster)

    def says(self, *words, code=0):
        """What the command prints, or its document if it is typed with --json."""
        out, err = io.StringIO(), io.StringIO()
        with (
            mock.patch("orchestrator.cli.common.make_transport", return_value=self),
            mock.patch("sys.stdin", io.StringIO()),
            redirect_stdout(out),
            redirect_stderr(err),
            pytest.raises(SystemExit) as ended,
        ):
            main(["-c", str(self.path), *words])
        print(out.getvalue(), err.getvalue())
        assert ended.value.code == code
        return json.loads(out.getvalue()) if "--json" in words else out.getvalue() + err.getvalue()
