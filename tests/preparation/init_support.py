"""Answers the questions of `init`, and loads the file that it writes."""

import io

import click
from attrs import evolve

from orchestrator.cli.init_new_pair import NewPairOptions, ask_about_pair
from orchestrator.config import load
from tests.preparation.servers_support import SERVERS, TYPED

GIVEN = NewPairOptions(disk=("sdb",), address=("192.0.2.50",), bmc_user="admin", password_stdin=True)
BOTH = {"both_serve": True, "address": ("192.0.2.50", "192.0.2.51")}


def loaded(folder, text):
    (folder / "cluster.toml").write_text(text)
    return load(folder / "cluster.toml")


def at_terminal(monkeypatch, typed, servers=SERVERS, former=(), **options):
    """Each typed line has to be asked for."""
    left = list(typed)
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"secret")))
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(click.termui, "visible_prompt_func", lambda _: left.pop(0))
    pair = ask_about_pair(servers, TYPED, evolve(GIVEN, **options), former)
    assert left == []
    return pair
