"""Each file has its own lab. In CI a lab that cannot start fails the run; elsewhere its scenarios are skipped, with the
reason."""

from __future__ import annotations

import os
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from fixtures.lab import Lab, LabSpec, kernel
from tests.lab.cluster import RUNNING_LABS, Cluster, booted, drbd_9_spec, keep_logs_of_failure
from tests.lab.finished import Kind, copy_of
from tests.lab.kinds import PLAIN_SAMBA
from tests.lab.office import Writer
from tests.lab.stack_cluster import StackCluster
from tests.tiers.plugin import kind_of


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "kind" in metafunc.fixturenames:
        kinds = metafunc.definition.get_closest_marker("pair").args
        metafunc.parametrize("kind", kinds, indirect=True, scope="module", ids=[one.name for one in kinds])


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Generator[None]:
    """Everything in this folder needs the lab, and more time than a unit test. The tests of one file and one kind of
    pair share a copy, and run in the order in which they are written."""
    has_other_kernel = os.environ.get(kernel.VARIABLE, "") not in ("", kernel.RELEASE)
    for item in filter(_is_ours, items):
        item.add_marker(pytest.mark.lab)
        if item.get_closest_marker("timeout") is None:
            item.add_marker(pytest.mark.timeout(600))
        if item.get_closest_marker("release_kernel") and has_other_kernel:
            item.add_marker(pytest.mark.skip(reason="it needs the kernel of the nodes' release"))
    yield
    places = [at for at, item in enumerate(items) if _is_ours(item) and kind_of(item)]
    ordered = sorted((items[at] for at in places), key=lambda item: (item.path, kind_of(item), item.location[1]))
    for at, item in zip(places, ordered, strict=True):
        items[at] = item


def _is_ours(item: pytest.Item) -> bool:
    return Path(__file__).parent in item.path.parents


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Keeps the logs of a failed test before its fixtures take the lab down, or the next test changes it."""
    report = yield
    if report.failed:
        report.sections += [("logs", keep_logs_of_failure(one, item.name)) for one in RUNNING_LABS]
    return report


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Two booted nodes with a small data disk each: every scenario copies it, and some read it several times."""
    with booted(tmp_path_factory.mktemp("lab") / "lab", LabSpec(nodes=2, disk=48)) as made:
        yield made


@pytest.fixture(scope="module")
def drbd_9(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Three booted nodes with DRBD 9."""
    with booted(tmp_path_factory.mktemp("three") / "lab", drbd_9_spec()) as made:
        yield made


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path) -> Cluster:
    """Both nodes blank."""
    made = Cluster(lab, tmp_path)
    made.reset()
    return made


@pytest.fixture
def pair(cluster: Cluster) -> Cluster:
    """r0 is DualPrimary, brought there by `orchestrate up`."""
    cluster.up()
    return cluster


@pytest.fixture(scope="module")
def kind(request: pytest.FixtureRequest) -> Kind:
    """Each one of the test's mark `pair`."""
    return request.param


@pytest.fixture(scope="module")
def finished(kind: Kind, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A copy of that pair, which the tests of a file share."""
    with copy_of(kind, tmp_path_factory.mktemp(kind.name)) as made:
        yield made


@pytest.fixture
def own_copy(kind: Kind, tmp_path: Path) -> Iterator[Cluster]:
    """A copy of that pair for one test."""
    with copy_of(kind, tmp_path) as made:
        yield made


@pytest.fixture(scope="module")
def writer(finished: Cluster) -> Writer:
    """The client writes to the share from the first test on that asks for that."""
    made = Writer(finished, "/mnt")
    made.start()
    return made


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[StackCluster]:
    """Two nodes with GFS2 and plain Samba, as the test before has left them."""
    with copy_of(PLAIN_SAMBA, tmp_path_factory.mktemp("stack")) as made:
        yield made


@pytest.fixture
def serving(nodes: StackCluster) -> StackCluster:
    """The stack is up, as the lab's own cluster.toml has it; every cable is in. What a scenario that failed has left
    behind is not the next one's fault: what does not come up from there has to come up after a power cut."""
    nodes.changes = {}
    nodes.lab.heal()
    nodes.power_on()
    if nodes.run("up", "-q", "--apply-config").code != 0:
        nodes.power_cut()
        nodes.up("-q", "--apply-config")
    return nodes


@pytest.fixture
def stopped(nodes: StackCluster) -> StackCluster:
    """It was up, and is down on both."""
    nodes.changes = {}
    nodes.power_on()
    assert nodes.run("down").code == 0
    return nodes
