"""A node's record of the last time that it asked a power switch to switch its peer off, and what it had seen then."""

from __future__ import annotations

from attrs import frozen


@frozen
class LinkFault:
    """An address of the fencing node that did not work. `interface`: it was down; "" if none had the address."""

    address: str
    interface: str = ""


@frozen
class PastFence:
    """`uptime`: the fencing node's, when the victim was off. `waiting_since`: its uptime when DRBD or the lock manager
    first asked; 0 if neither did. `clock`: its date and time as text, or "". `had_power`: False if the power switch said
    that the victim was off already. `retried`: an agent had failed before. `answered`: the victim's
    addresses that answered a ping just before."""

    victim: str
    uptime: float
    had_power: bool = True
    retried: bool = False
    for_drbd: bool = False
    for_locks: bool = False
    for_take_over: bool = False
    waiting_since: float = 0.0
    clock: str = ""
    answered: tuple[str, ...] = ()
    link_faults: tuple[LinkFault, ...] = ()

    def describe(self, by: str, *, dated: bool = True) -> str:
        """Return the sentences that say what node `by` did, and after seeing what."""
        when = f" at {self.clock}" if dated and self.clock else ""
        if not self.had_power:  # a direct cable has no link then, so the interfaces say nothing
            doubt = f" An earlier attempt of {by} had reported a failure, and may have switched it off." * self.retried
            return f"{self.victim} was off already when {by} asked its power switch{when}.{doubt}"
        callers = " and ".join(["DRBD"] * self.for_drbd + ["the lock manager"] * self.for_locks)
        why = f"{callers} had lost it" if callers else "it had stopped answering" if self.for_take_over else ""
        found = [f"{by} switched {self.victim} off{when}, because {why or '`orchestrate` asked for that'}."]
        found += (
            f"The interface {one.interface} ({one.address}) was down on {by}."
            if one.interface
            else f"{by} had lost its own address {one.address}."
            for one in self.link_faults
        )
        if self.answered:
            found.append(f"{self.victim} still answered at {' and '.join(self.answered)}.")
        if self.answered and self.for_locks and not self.for_drbd and not self.link_faults:
            found.append("DRBD had not lost it. Its journal shows whether corosync or dlm was stopped there.")
        return " ".join(found)
