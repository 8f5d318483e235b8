"""Names published by a program of yours: it gets the records as JSON on stdin, and exit 0 says that they are there.

{"name": "nas.example.org", "ttl": 10,
 "records": [{"type": "A", "address": "192.0.2.11"}], "remove": [{"type": "A", "address": "192.0.2.12"}]}
"""

from __future__ import annotations

import json
import tempfile
from pathlib import Path
from subprocess import DEVNULL

import anyio
from attrs import frozen

from orchestrator.config.supervise import NamesSection
from orchestrator.names import Address, AddressRecordUpdate, NamePublishError, dns_record_type, sorted_addresses
from orchestrator.text.redact import redact_secrets
from orchestrator.text.sanitize import decode_and_sanitize

MAX_STDERR_CHARACTERS = 300
"""Characters of a failed program's words that are passed on."""


@frozen
class ExternalProgramBackEnd:
    """Runs `command` in the folder of cluster.toml. It has `timeout` seconds, then it is killed."""

    names: NamesSection
    folder: Path

    async def read_addresses(self) -> frozenset[Address] | None:
        """See NamePublishingBackEnd: a program is told, never asked."""
        return None

    async def publish_records(self, records: AddressRecordUpdate) -> None:
        """See NamePublishingBackEnd."""
        program = self.names.command[0]
        try:
            # No pipes: it need not read what it is told, and a daemon that it leaves behind may hold its stderr for
            # ever.
            with (
                anyio.fail_after(self.names.timeout),
                tempfile.TemporaryFile() as told,
                tempfile.TemporaryFile() as errors,
            ):
                told.write(records_to_json(records).encode())
                told.seek(0)
                done = await anyio.run_process(
                    self.names.command, stdin=told, stdout=DEVNULL, stderr=errors, check=False, cwd=self.folder
                )
                errors.seek(0)
                said = " ".join(decode_and_sanitize(errors.read()).split())[-MAX_STDERR_CHARACTERS:]
        except TimeoutError as error:
            raise NamePublishError(f"{program} did not end within {self.names.timeout:g} s") from error
        except OSError as error:
            raise NamePublishError(f"{program} cannot be run: {error}") from error
        if done.returncode != 0:
            raise NamePublishError(
                f"{program} ended with exit {done.returncode}{': ' + redact_secrets(said) if said else ''}"
            )


def records_to_json(records: AddressRecordUpdate) -> str:
    """What the program reads."""
    return json.dumps(
        {
            "name": records.name,
            "ttl": records.ttl,
            "records": [
                {"type": dns_record_type(one), "address": str(one)} for one in sorted_addresses(records.wanted)
            ],
            "remove": [
                {"type": dns_record_type(one), "address": str(one)} for one in sorted_addresses(records.unwanted)
            ],
        }
    )
