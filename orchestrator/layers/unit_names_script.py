"""Functions for the nodes' shells that know what units are called there, made from the table in
`states/model/distributions.py`."""

from __future__ import annotations

from states.model.distributions import UNITS, all_unit_names


def _unit_alias_shell_cases() -> str:
    """A case for each unit that has more than one name."""
    every = (all_unit_names(kind) for kind in UNITS)
    return "\n".join(f"\t{' | '.join(names)}) names='{' '.join(names)}' ;;" for names in every if len(names) > 1)


UNIT_NAMES_SCRIPT = f"""\
names_of() {{ # UNIT, into $names: whatever distributions call it
	case $1 in
{_unit_alias_shell_cases()}
	*) names=$1 ;;
	esac
}}
is_unit() {{ # NAME
	[ -e "/lib/systemd/system/$1.service" ] || [ -e "/usr/lib/systemd/system/$1.service" ]
}}
"""
