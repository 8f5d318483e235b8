"""Each command that a message or a page tells the owner to type exists, and has the options that stand behind it."""

import ast
import re
from pathlib import Path

import click
import pytest

from orchestrator.cli import cli

ROOT = Path(__file__).parents[2]
TYPED = re.compile(r"(?:`|: |^\s*(?:\$ )?)orchestrate ((?:[^\s`|;#]+ ?)+)", re.MULTILINE)
SOME_WORD = "WORD"


def text_of(node):
    if isinstance(node, ast.JoinedStr):
        return "".join(map(text_of, node.values))
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else SOME_WORD


def typed_in(path):
    texts = [path.read_text()]
    if path.suffix == ".py":
        nodes = list(ast.walk(ast.parse(texts.pop())))
        texts += [text_of(one) for one in nodes if isinstance(one, ast.JoinedStr | ast.Constant)]
        calls = (
            one for one in nodes if isinstance(one, ast.Call) and getattr(one.func, "id", "") == "orchestrate_command"
        )
        texts += [" ".join(("orchestrate", *map(text_of, call.args))) for call in calls]
    return {line for text in texts for line in TYPED.findall(text)}


def unknown_words(line):
    """A sentence may go on after the command, so it ends at the first full stop, comma or quotation."""
    command, words = cli, re.split(r'[.,](?:\s|$)| -- | "', line)[0].split()
    while words:
        word = words.pop(0).strip("[]()\"':")
        options = {name: one for one in command.params for name in (*one.opts, *one.secondary_opts)}
        if word.startswith("-"):
            name = word.partition("=")[0]
            if name in options and "=" not in word and not options[name].is_flag:
                del words[:1]
            elif name not in (*options, "--help", "-h"):
                yield word
        elif isinstance(command, click.Group):
            below = command.get_command(click.Context(command), word)
            if below is None:
                if re.fullmatch(r"[a-z][a-z-]+", word):
                    yield word
                return
            command = below


@pytest.mark.parametrize("folder", ["orchestrator", "states", "docs", "README.md"])
def test_what_the_owner_is_told_to_type_can_be_typed(folder):
    paths = [path for path in (ROOT / folder, *(ROOT / folder).rglob("*")) if path.suffix in (".py", ".md")]
    lines = [(path.name, line) for path in paths for line in typed_in(path)]
    assert lines
    assert [(name, line, word) for name, line in lines for word in unknown_words(line)] == []


def test_a_wrong_command_or_option_is_noticed():
    assert list(unknown_words("-c FILE versions restore --delete --degraded")) == ["--degraded"]
    assert list(unknown_words("versions undo")) == ["undo"]
    assert list(unknown_words("up --degraded. Then --anything")) == []
