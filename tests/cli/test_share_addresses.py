"""What `up` says about opening a share."""

from attrs import evolve

from orchestrator.config.share_addresses import share_address_lines
from tests.support.stack_cluster import loaded


def test_each_system_gets_the_name_in_its_own_spelling(tmp_path):
    config = loaded(tmp_path)
    assert share_address_lines(config) == []
    config = evolve(
        config, share={"R&D Büro": config.share["public"]}, samba=evolve(config.samba, addresses=["fd00::5/64"])
    )
    assert [line.split(maxsplit=1)[1] for line in share_address_lines(config)[1:]] == [
        r"\\fd00--5.ipv6-literal.net\R&D Büro",
        "smb://[fd00::5]/R%26D%20B%C3%BCro",
        "sudo mount -t cifs -o user=USER,hard '//fd00::5/R&D Büro' /mnt",
    ]
