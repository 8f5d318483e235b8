"""With the product's rules a pair with tickets loses no confirmed write, and the scripts do what the search assumes."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

import pytest
from attrs import evolve

from fixtures.search.tickets import __main__ as command
from fixtures.search.tickets import mutants
from fixtures.search.tickets.design import LIMITS
from fixtures.search.tickets.facts import config_of
from fixtures.search.tickets.moves import moves
from fixtures.search.tickets.mutants import MUTANTS, Mutant, changed_files
from fixtures.search.tickets.replay import ENOUGH_STATES, cases_of, first_difference, replays_of
from fixtures.search.tickets.rules import design_of_product
from fixtures.search.tickets.search import search, why_person
from fixtures.search.tickets.stage import moved
from orchestrator.subjects.fencing.files import fence_script


@cache
def searched(witness):
    """With a witness only the start, because `make search` takes minutes for all of it."""
    return search(design_of_product(witness=witness), prompt=False, most=ENOUGH_STATES if witness else None)


@pytest.mark.parametrize(("witness", "states"), [(False, 50_000), (True, ENOUGH_STATES)])
def test_no_confirmed_write_is_lost(witness, states):
    result = searched(witness)
    assert result.harm is None, "\n".join(result.trace)
    assert len(result.states) >= states  # a model that stands still loses nothing either


def test_every_state_can_become_healthy():
    assert searched(False).stuck == []
    assert "another reason" not in {why_person(state) for state in searched(False).needs_person}


def test_a_state_without_a_way_back_is_found(monkeypatch):
    def never_connects(design, node, peer):
        return (move for move in moves(design, node, peer) if move[1] != "runs connect")

    monkeypatch.setattr("fixtures.search.tickets.search.moves", never_connects)
    assert search(design_of_product(disks_fail=False), prompt=False).stuck


@pytest.mark.parametrize("witness", [False, True])
def test_a_replayed_handler_names_no_path_of_this_machine(witness):
    text = moved(fence_script(config_of(witness)), Path("stage"))
    text = re.sub(r'"(\$\w+)"', r"\1", text)  # a path that goes on after a quoted variable does not begin there
    assert set(re.findall(r"""(?<=[\s=<>:"'(])/[a-z][\w/-]*""", text)) == {"/dev/null"}


@pytest.mark.parametrize(
    ("witness", "name"), [(one, name) for one in (False, True) for name in replays_of(witness=one)]
)
def test_a_move_does_what_the_real_script_does(witness, name):
    difference = first_difference(design_of_product(witness=witness), name, cases_of(name, searched(witness).states))
    assert difference is None, difference


@pytest.mark.parametrize(
    "name", ["connect by hand", "a disk fails after a missed end of a resync", "a ticket rests on a very old look"]
)
def test_a_known_limit_loses_data(name):
    assert command.main(["--only", name]) == 0


def test_a_limit_that_loses_nothing_fails_the_command(monkeypatch):
    monkeypatch.setitem(LIMITS, "harmless", {"disks_fail": False})
    assert command.main(["--only", "harmless"]) == 1


def test_a_pair_that_loses_data_fails_the_command(monkeypatch):
    monkeypatch.setattr(command, "design_of_product", lambda witness: evolve(design_of_product(), freezes=False))
    assert command.main(["--only", "with agents"]) == 1


@pytest.mark.parametrize("mutant", MUTANTS, ids=lambda mutant: mutant.name)
def test_a_mutant_still_fits_the_product(mutant):
    assert changed_files(mutant)
    assert mutant.catcher in (mutants.SEARCH, *replays_of(witness=mutant.witness))


@pytest.mark.parametrize("text", ["no file has this", "return None"])
def test_an_edit_has_to_fit_exactly_one_place(text):
    with pytest.raises(LookupError):
        changed_files(Mutant("unfit", mutants.SEARCH, {text: ""}))


@pytest.mark.parametrize("name", ["witness: a ticket counts without a win", "giving way keeps the ticket"])
def test_a_shortcut_in_the_product_is_caught(name):
    assert mutants.main([name]) == 0


def test_a_surviving_mutant_fails_the_command(monkeypatch):
    monkeypatch.setattr(mutants, "MUTANTS", [Mutant("harmless", "look", {})])
    assert mutants.main([]) == 1
