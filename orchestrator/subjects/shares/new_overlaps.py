"""`up` refuses a share or an export that leads into a stricter one, unless the nodes serve the two like that already."""

from __future__ import annotations

import re

from attrs import evolve

from orchestrator.config import Config
from orchestrator.layers.node_file import OUR_SHARES
from orchestrator.node_call import ask_each, call_node, output_of
from orchestrator.subjects.exports.files import EXPORTS, escaped_path
from orchestrator.subjects.samba.share_lines import AUTHENTICATED_USERS_SID, EVERYONE_SID
from orchestrator.subjects.shares.access import Overlap, find_overlaps
from orchestrator.subjects.shares.section import EVERY_USER, ShareSection
from orchestrator.text.config_syntax_helpers import parse_ini_sections
from orchestrator.transport import Transport
from states.model.goal import Refused
from states.model.remedy import UP, advise_edit

READ = 'read_files() { for file; do [ ! -e "$file" ] || cat "$file" || return; done; }'
LIMIT_SECONDS = 10.0


async def refuse_new_overlap(config: Config, transport: Transport) -> Refused | None:
    """Return a refusal if cluster.toml has an overlap that no node serves yet. Asks the nodes only if cluster.toml has
    an overlap. Returns None if no node answers, because the run reports that itself."""
    if not any(find_overlaps(config)):
        return None

    async def ask(node: str) -> str | None:
        return output_of(
            await call_node(transport, node, READ, ("read_files", OUR_SHARES, EXPORTS), limit=LIMIT_SECONDS)
        )

    texts = [text for text in (await ask_each(config.storage_nodes, ask)).values() if text is not None]
    for one in new_overlaps(config, texts) if texts else ():
        advice = advise_edit(one.remedy[0].lower() + one.remedy[1:], UP)
        return Refused("reaches-into-stricter", f"apply {config.path}", f"{one.key}: {one.what}", advice)
    return None


def new_overlaps(config: Config, texts: list[str]) -> list[Overlap]:
    """Return the overlaps of cluster.toml that no node serves yet. `texts`: our files for Samba and NFS, as each node
    has them."""
    served = {(one.outer, one.inner) for text in texts for one in find_overlaps(_as_served(config, text))}
    return [one for one in find_overlaps(config) if (one.outer, one.inner) not in served]


def _as_served(config: Config, text: str) -> Config:
    """Return `config` with only the shares and exports that the node serves from the same folder, and with the access
    lists that they have on the node."""
    sections = parse_ini_sections(text)
    shares = {
        name: _with_lists(one, sections[name])
        for name, one in config.share.items()
        if "write list" in sections.get(name, {})
        and sections[name].get("path", "").removesuffix("/%u") == config.folder_of(one)
    }
    exports = {}
    for name, one in config.export.items():
        if clients := re.findall(rf"^{re.escape(escaped_path(config, one))} (\S+)\((.*)\)$", text, re.MULTILINE):
            read, write = ([client for client, how in clients if right in how.split(",")] for right in ("ro", "rw"))
            exports[name] = evolve(one, read=read, write=write, options=clients[0][1])
    return evolve(config, share=shares, export=exports, samba=evolve(config.samba, admins=None))


def _with_lists(share: ShareSection, lines: dict[str, str]) -> ShareSection:
    valid, writers, admins = (
        re.findall(r'"([^"]+)"', lines.get(key, "")) for key in ("valid users", "write list", "admin users")
    )
    return evolve(
        share,
        read=valid or [EVERY_USER],
        write=[EVERY_USER if one == AUTHENTICATED_USERS_SID else one for one in writers if one != EVERYONE_SID],
        guests="write" if EVERYONE_SID in writers else "read" if lines.get("guest ok") == "yes" else "",
        admins=admins,
        private=lines["path"].endswith("/%u"),
    )
