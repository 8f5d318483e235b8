"""Which file of a folder decides how the one page is protected."""

import pytest
from attrs import evolve

from orchestrator.config.supervise import PageSection
from orchestrator.supervisor.daemon import config_of_page
from orchestrator.web import PageAccessGuard
from tests.support.stack_cluster import loaded


def test_a_password_counts_whichever_file_has_it(tmp_path):
    plain, page = loaded(tmp_path), PageSection("token", "certificate.pem")
    guarded = evolve(plain, path=tmp_path / "z/z.toml", supervise=evolve(plain.supervise, listen="", page=page))
    for configs in ([plain, guarded], [guarded, plain]):
        chosen = config_of_page(configs)
        assert (chosen.supervise.page, chosen.path) == (page, guarded.path)
        assert chosen.supervise.listen == plain.supervise.listen
    assert config_of_page([guarded]) is None


def test_a_typo_in_the_file_with_the_password_closes_the_page(tmp_path):
    plain, broken = loaded(tmp_path), tmp_path / "broken.toml"
    broken.write_text("[cluster\n")
    assert config_of_page([plain], [broken]) == plain
    broken.write_text('[supervise.page]\ntokenfile = "token"\n')
    with pytest.raises(OSError, match="0 characters"):
        PageAccessGuard.from_config(config_of_page([plain], [broken])).read_password()


def test_two_different_passwords_close_the_page(tmp_path):
    plain = loaded(tmp_path)
    configs = [
        evolve(plain, path=tmp_path / f"{one}.toml", supervise=evolve(plain.supervise, page=PageSection(one)))
        for one in "ab"
    ]
    for name in "ab":
        (tmp_path / name).write_text("the-same-long-password\n")
    assert PageAccessGuard.from_config(config_of_page(configs)).read_password()
    (tmp_path / "b").write_text("another-long-password\n")
    with pytest.raises(OSError, match="0 characters"):
        PageAccessGuard.from_config(config_of_page(configs)).read_password()
