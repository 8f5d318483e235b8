"""What the tests of `init` share."""

import io

import pytest
from attrs import evolve

from orchestrator.cli.init_new_pair import ask_about_pair
from tests.preparation.init_support import GIVEN
from tests.preparation.servers_support import SERVERS, TYPED


@pytest.fixture
def ask(monkeypatch):
    def asked(stdin="secret", servers=SERVERS, typed=TYPED, **options):
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin.encode())))
        return ask_about_pair(servers, typed, evolve(GIVEN, **options))

    return asked
