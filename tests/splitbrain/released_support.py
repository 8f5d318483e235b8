"""The set-up that `test_released.py` shares with other tests."""

from click.testing import CliRunner


def typed(command, *words, obj=None):
    """What a command says; it has to end well."""
    ran = CliRunner().invoke(command, [str(word) for word in words], standalone_mode=False, obj=obj)
    assert (ran.exception, ran.return_value) == (None, 0), ran.output
    return ran.output
