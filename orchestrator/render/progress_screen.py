"""A run's progress on a terminal, or as lines."""

from __future__ import annotations

import sys
import time
from types import TracebackType
from typing import Any, Self

from rich.console import Console
from rich.progress import BarColumn, TaskID, TextColumn
from rich.progress import Progress as Bars

from orchestrator.render import colour_of_state, make_console, print_wrapped
from states.machines.state_tracker import StateChanged
from states.model.goal import Step
from states.model.layer_names import plain_label
from states.model.state_enums import Layer, Recovery, Resource
from states.planning.plan import describe_step
from states.planning.plan_summary import stage_of
from states.watch.cluster_snapshot import StateTransition
from states.watch.resync_stall import ResyncProgress

LINE_SECONDS = 600.0
"""A file gets a line of progress at least this often."""
STAGE_BAR = ""
"""The key of the bar that moves while a stage lasts. No resource has that name."""


class Stopwatch:
    """A stopwatch whose text is the time since it was made."""

    def __init__(self) -> None:
        self._began = time.monotonic()

    def __str__(self) -> str:
        return "{}:{:02}".format(*divmod(int(time.monotonic() - self._began), 60))


class BrokenPipeSafeConsole(Console):
    """A console that falls silent when nobody reads it any more. rich would end the program, in the middle of its work
    on the nodes."""

    def on_broken_pipe(self) -> None:
        """See Console."""
        self.quiet = True


class ProgressScreen:
    """A `ProgressListener` that writes to stderr: a line per event, and a bar while blocks are copied (on a
    terminal). `in_stages`: usual steps get one line for each stage, and changes of state get none. A terminal also
    shows how long the stage has lasted, because nobody knows how long it will."""

    def __init__(self, *, quiet: bool, log: Any, in_stages: bool = False, has_shares: bool = True) -> None:
        self._in_stages = in_stages
        self._has_shares = has_shares
        self._stages_told: set[str] = set()
        self._is_open = False
        self._steps: dict[str, Step] = {}
        self._out = make_console(sys.stderr, BrokenPipeSafeConsole)
        self._quiet = quiet
        self._log = log
        self._bars: Bars | None = None
        self._tasks: dict[str, TaskID] = {}
        self._tenths: dict[str, int] = {}
        self._told: dict[str, ResyncProgress] = {}

    @property
    def has_shown_installation(self) -> bool:
        """Whether a step was sent that installs something on a node. With `on_nodes`, each change of cluster.toml needs
        such a step."""
        return any(step.kind.installs for step in self._steps.values())

    @property
    def is_open(self) -> bool:
        """Whether a block has entered it, so that bars can be shown."""
        return self._is_open

    def __enter__(self) -> Self:
        self._stages_told.clear()
        self._is_open = True
        if self._out.is_terminal and not self._quiet:
            self._bars = Bars(
                TextColumn("{task.description}", markup=False),
                BarColumn(),
                TextColumn("{task.fields[words]}", markup=False),
                console=self._out,
                transient=True,
                refresh_per_second=2,
            )
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._is_open = False
        for name in list(self._tasks):
            self._remove_bar(name)

    def _remove_bar(self, name: str) -> None:
        """Remove a bar, and stop the display with the last one. The display runs only while it has a bar, because it
        erases the last line, where sudo asks its question."""
        if self._bars is not None and name in self._tasks:
            self._bars.remove_task(self._tasks.pop(name))
            if not self._tasks:
                self._bars.stop()

    def _print_unless_quiet(self, text: str, style: str = "") -> None:
        if not self._quiet:
            try:
                print_wrapped(self._out, text, style)
            except OSError:  # a full disk, or a terminal that was closed
                self._quiet = True

    def on_step_sent(self, step: Step) -> None:
        """See ProgressListener."""
        self._log.info("step", key=step.key, because=step.because)
        self._steps[step.key] = step
        stage = stage_of(step, has_shares=self._has_shares) if self._in_stages else None
        if stage is None:
            about = step.resource or (plain_label(step.layer) if self._in_stages else step.layer)
            self._print_unless_quiet(f"  {step.node}: {about}: {describe_step(step)}: {step.because}")
        elif stage and stage not in self._stages_told:
            self._stages_told.add(stage)
            self.show_stage(f"{stage} ...")

    def show_stage(self, text: str) -> None:
        """Print the line. On a terminal, a bar moves below it until the next stage or a copy begins."""
        self._remove_bar(STAGE_BAR)
        self._print_unless_quiet(text)
        if self._bars is not None and self._is_open:
            self._tasks[STAGE_BAR] = self._bars.add_task("", total=None, words=Stopwatch())
            self._bars.start()

    def on_step_finished(self, key: str, code: int, seconds: float) -> None:
        """See ProgressListener."""
        self._log.info("done", key=key, code=code, seconds=round(seconds, 2))
        if code and self._in_stages and (step := self._steps.get(key)):
            self._print_unless_quiet(f"  {step.node}: {describe_step(step)}: exit {code}", "yellow")
        elif code:
            self._print_unless_quiet(f"  {key}: exit {code}", "yellow")

    def on_state_change(self, moved: StateChanged) -> None:
        """See ProgressListener."""
        machine, before, after = moved.machine, moved.before, moved.after
        self._log.info(
            "moved",
            resource=machine,
            before=before.value if before else None,
            after=after.value,
            surprise=moved.is_unexpected,
        )
        shown = StateTransition(0.0, machine, before, after, moved.event, served=moved.served).shown
        before, after = shown.before, shown.after
        words = f"{machine}: {before.value + ' -> ' if before else ''}{after.value}"
        # The table shows the first state of nodes and layers. A person has just read the step that moves a layer.
        repeats_step = self._out.is_terminal and isinstance(after, Layer) and not moved.is_unexpected
        is_news = (before is not None and not repeats_step) or isinstance(after, Resource)
        if before is not after and is_news and not self._in_stages and not isinstance(after, Recovery):
            self._print_unless_quiet(words + (" (unexpected)" if moved.is_unexpected else ""), colour_of_state(after))
        if after is not Resource.SYNCING:
            self._remove_bar(machine)

    def on_progress(self, resource: str, progress: ResyncProgress) -> None:
        """See ProgressListener."""
        words = f"{progress.percent:.0f} %, {progress.estimate}"
        what = resource if ": " in resource else f"{resource}: copying"  # "r0: saving" says itself what is going on
        if self._bars is not None:
            if resource not in self._tasks:
                self._remove_bar(STAGE_BAR)
                self._tasks[resource] = self._bars.add_task(what, total=100, words="")
                self._bars.start()
            self._bars.update(self._tasks[resource], completed=progress.percent, words=words)
            if what == resource and not progress.left:
                self._remove_bar(resource)
        elif resource not in self._told or _is_line_due(self._told[resource], progress):
            self._told[resource] = progress
            self._print_unless_quiet(f"{what}: {words}")

    def show_count(self, what: str, done: int, total: int) -> None:
        """Show how far a count has come: as a bar on a terminal, and else as a line for each tenth."""
        percent = 100 * done // max(total, 1)
        if self._bars is not None and self._is_open:
            if what not in self._tasks:
                self._tasks[what] = self._bars.add_task(what, total=100, words="")
                self._bars.start()
            self._bars.update(self._tasks[what], completed=percent, words=f"{percent} %")
        elif percent // 10 > self._tenths.get(what, 0):
            self._tenths[what] = percent // 10
            self._print_unless_quiet(f"{what}: {percent} %")

    def show_message(self, text: str) -> None:
        """See ProgressListener."""
        self._log.info("note", text=text)
        self._print_unless_quiet(text, "yellow")


def _is_line_due(told: ResyncProgress, now: ResyncProgress) -> bool:
    """Whether a new line of progress is due: at each new tenth, as soon as the rate is known, and after a long silence.
    The two nodes count at different moments, so a small step back is no news."""
    silence = now.samples[-1][0] - told.samples[-1][0] if now.samples and told.samples else 0.0
    first_rate = told.rate is None and now.rate is not None
    has_moved = int(now.percent) // 10 > int(told.percent) // 10 or now.total != told.total
    return first_rate or silence >= LINE_SECONDS or has_moved
