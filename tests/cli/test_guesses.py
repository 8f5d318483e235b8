"""A guess does the obvious thing, or names the command that does."""

import re
import shlex

import pytest

from orchestrator.cli import main
from orchestrator.cli.suggesting_group import ANSWERS, SECOND_SPELLINGS, usual_spelling


def typed(capsys, *words):
    with pytest.raises(SystemExit) as end:
        main(list(words))
    return end.value.code, "".join(capsys.readouterr())


@pytest.mark.parametrize(("guess", "meant"), SECOND_SPELLINGS.items(), ids=map(" ".join, SECOND_SPELLINGS))
def test_a_second_spelling_is_the_same_command(capsys, guess, meant):
    said = typed(capsys, *guess, "--help")
    assert said == typed(capsys, *meant, "--help")
    assert said[0] == (2 if meant[0] in ANSWERS else 0)


@pytest.mark.parametrize("rest", [["--", "tar", "c", "."], ["--remove"]])
def test_a_resource_may_have_the_name_of_a_guess(rest):
    assert usual_spelling(["backup", "list", *rest]) == ["backup", "list", *rest]


def test_restore_names_commands_that_exist(capsys):
    code, said = typed(capsys, "restore", "files/letters")
    named = [shlex.split(line) for line in re.findall(r"^  .*: orchestrate (.*)", said, re.MULTILINE)]
    assert (code, len(named), "restart" in said) == (2, 4, False)
    for words in named:
        assert typed(capsys, *words, *(() if words[0] == "explain" else ("--help",)))[0] == 0, words
