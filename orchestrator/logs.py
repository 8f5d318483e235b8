"""structlog, set up once: JSON lines into a file where one is asked for, nothing on the screen (that is `watch`'s).

What runs for ever tells its story to a stream instead, as JSON lines or for people's eyes (`BackgroundLogWriter`).
Secrets are never bound: configuration values reach the log only by name.
"""

from __future__ import annotations

import importlib
import os
import queue
import sys
import tempfile
import threading
import traceback
from enum import Enum
from pathlib import Path
from types import TracebackType
from typing import Any, Self, TextIO

from orchestrator.errors import ConfigError
from orchestrator.text.redact import redact_secrets

_file: TextIO | None = None
_MAX_QUEUED_LINES = 10_000  # lines that wait for a reader that is slow; later ones are counted, and dropped
_FINAL_FLUSH_SECONDS = 1.0  # seconds for what still waits when all is over


class LogFormat(Enum):
    """How a stream is written."""

    JSON = "json"  # one object a line
    CONSOLE = "console"  # for people, coloured on a terminal


def open_log(path: Path | None) -> Any:
    """A bound logger writing JSON lines to `path`, or one that drops everything. Raises ConfigError if it cannot be
    written."""
    structlog = _import_structlog()
    global _file  # noqa: PLW0603 - one process, one log
    if path is None:
        structlog.configure(
            processors=[_drop_log_event],
            logger_factory=structlog.ReturnLoggerFactory(),
            cache_logger_on_first_use=False,
        )
        return structlog.get_logger()
    try:
        _file = path.open("a", encoding="utf-8", buffering=1)
    except OSError as error:
        raise ConfigError(f"--log {path}: cannot be written: {error.strerror}; name another file") from error
    structlog.configure(
        processors=[
            structlog.contextvars.merge_contextvars,
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            structlog.processors.JSONRenderer(sort_keys=True),
        ],
        logger_factory=structlog.WriteLoggerFactory(_file),
    )
    return structlog.get_logger()


def _import_structlog() -> Any:
    """It loads rich, where that is installed, for tracebacks that we do not print: 4 MB, which a daemon would keep for
    ever. So while it is loaded, rich is not to be found."""
    if "structlog" not in sys.modules and "rich" not in sys.modules:
        sys.modules["rich"] = None  # type: ignore[assignment]
        try:
            return importlib.import_module("structlog")
        finally:
            del sys.modules["rich"]
    return importlib.import_module("structlog")


def _drop_log_event(_logger: object, _name: str, _event: Any) -> Any:
    raise _import_structlog().DropEvent


def write_traceback_file(error: BaseException) -> Path:
    """Keep a bug's traceback in a file of its own and say which."""
    with tempfile.NamedTemporaryFile("w", prefix="orchestrate-crash-", suffix=".txt", delete=False) as file:
        file.write(redact_secrets("".join(traceback.format_exception(error))))
    return Path(file.name)


class BackgroundLogWriter:
    """A log on a stream. A thread of its own writes it, so that a full pipe or a slow disk does not hold up anything.

    Use as a context manager; `log` is the structlog logger. On the way out it waits a second at most for what is left.
    """

    def __init__(self, stream: TextIO, form: LogFormat, *, priorities: bool | None = None) -> None:
        """`priorities`: start each line with syslog's `<N>`, as the system journal reads it. None: where it reads this
        stream."""
        self._stream = stream
        self._lines: queue.Queue[str | None] = queue.Queue(_MAX_QUEUED_LINES)
        self._writer = threading.Thread(target=self._write_queued_lines, name="log", daemon=True)
        self._lost = 0
        with_priority = _is_systemd_journal(stream) if priorities is None else priorities
        self.log = _make_stream_logger(
            self, form, colours=form is LogFormat.CONSOLE and stream.isatty(), priorities=with_priority
        )

    def write(self, text: str) -> None:
        """One line, from structlog. Never waits."""
        try:
            self._lines.put_nowait(text)
        except queue.Full:
            self._lost += 1

    def flush(self) -> None:
        """For structlog: the thread flushes."""

    def __enter__(self) -> Self:
        self._writer.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            self._lines.put(None, timeout=_FINAL_FLUSH_SECONDS)
        except queue.Full:
            return  # the reader is stuck, and so is the thread: it ends with the process
        self._writer.join(_FINAL_FLUSH_SECONDS)

    def _write_queued_lines(self) -> None:
        said = failed = unsure = 0  # lines lost as told and as counted here, and lines since the last flush
        try:
            while (line := self._lines.get()) is not None:
                unsure += 1
                try:
                    self._stream.write(line)
                    if not self._lines.empty():
                        continue
                    self._stream.flush()
                except BrokenPipeError:
                    raise
                except OSError:  # the disk is full: there may be room for a later line
                    failed, unsure = failed + unsure, 0
                    continue
                unsure = 0
                if self._lost + failed > said:
                    lost, said = self._lost + failed - said, self._lost + failed
                    self.log.warning(
                        "lines_lost", lines=lost, because="they could not be written, or the reader did not keep up"
                    )
            self._stream.flush()
        except (OSError, ValueError):  # nobody reads any more, or it is closed: there is no better place to say so
            return


_PRIORITY = {"debug": "<7>", "info": "<6>", "warning": "<4>", "error": "<3>", "critical": "<2>"}


def _make_stream_logger(told: BackgroundLogWriter, form: LogFormat, *, colours: bool, priorities: bool) -> Any:
    structlog = _import_structlog()

    def prefix_syslog_priority(_logger: object, method: str, line: str) -> str:
        return "\n".join(_PRIORITY.get(method, "<6>") + one for one in line.split("\n"))

    clock = structlog.processors.TimeStamper(
        fmt="iso" if form is LogFormat.JSON else "%Y-%m-%d %H:%M:%S", utc=form is LogFormat.JSON, key="logged"
    )
    said: list[Any] = [
        structlog.contextvars.merge_contextvars,
        structlog.processors.add_log_level,
        clock,
        structlog.processors.format_exc_info,
    ]
    if form is LogFormat.JSON:
        said.append(structlog.processors.JSONRenderer(sort_keys=True))
    else:
        said.append(
            structlog.dev.ConsoleRenderer(
                colors=colours,
                timestamp_key="logged",
                pad_event_to=0,
                exception_formatter=structlog.dev.plain_traceback,
            )
        )
    if priorities:
        said.append(prefix_syslog_priority)
    return structlog.wrap_logger(structlog.WriteLogger(told), processors=said, cache_logger_on_first_use=False)


def _is_systemd_journal(stream: TextIO) -> bool:
    """systemd names the device and inode of the journal's stream in $JOURNAL_STREAM (systemd.exec(5))."""
    said = os.environ.get("JOURNAL_STREAM", "")
    if not said:
        return False
    try:
        about = os.fstat(stream.fileno())
    except OSError:
        return False
    return said == f"{about.st_dev}:{about.st_ino}"
