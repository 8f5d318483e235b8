"""The set-up that `test_service_quorum.py` shares with other tests."""

from __future__ import annotations

from attrs import evolve

from fixtures.sim.layers.service.serving import service_config
from orchestrator.config import NodeSection
from orchestrator.subjects.service.validate import with_defaults as apply_service_defaults


def voted(*, fencing=False, **resource):
    config = service_config(fencing=fencing)
    third = {"linux-nas03": NodeSection("10.99.0.13", "10.99.1.13", storage=False)}
    return apply_service_defaults(
        evolve(config, node={**config.node, **third}, resource={"r0": evolve(config.resource["r0"], **resource)})
    )


def replication(scene, works):
    scene.wires(works)
    scene.world.tie_wire(0, works)
