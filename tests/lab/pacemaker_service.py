"""The service of `service_pair` under Pacemaker, on the same nodes: the same disks, program, address and power switch."""

from __future__ import annotations

from attrs import define

from fixtures.lab.notes import ADDRESS, WHERE
from tests.lab.cluster import N1, N2
from tests.lab.pacemaker_pair import COROSYNC
from tests.lab.service_pair import ServicePair


def _op(name: str, number: int, seconds: int, role: str = "") -> str:
    """An operation that is repeated."""
    where = f' role="{role}"' if role else ""
    return f'<op id="{name}-monitor-{number}" name="monitor" interval="{seconds}s" timeout="60s"{where}/>'


def _primitive(name: str, kind: str, values: dict[str, str], operations: str = "") -> str:
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    given = f'<instance_attributes id="{name}-params">{pairs}</instance_attributes>' if pairs else ""
    return f'<primitive id="{name}" {kind}>{given}<operations>{operations}</operations></primitive>'


def _switch(node: str) -> str:
    return _primitive(f"off-{node}", 'class="stonith" type="fence_lab"', {"plug": node, "pcmk_host_list": node})


def _elsewhere(node: str) -> str:
    """The other node is to switch this one off, and knows its switch before."""
    return f'<rsc_location id="not-by-{node}" rsc="off-{node}" node="{node}" score="-INFINITY"/>'


HEARTBEAT = 'class="ocf" provider="heartbeat" type='
MOUNTED = {"device": "/dev/drbd1", "directory": WHERE, "fstype": "ext4"}
CIB = f"""<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0">
<configuration>
  <crm_config><cluster_property_set id="options">
    <nvpair id="options-action" name="stonith-action" value="off"/>
    <nvpair id="options-dc" name="dc-deadtime" value="5s"/>
    <nvpair id="options-load" name="load-threshold" value="10000%"/>
  </cluster_property_set></crm_config>
  <nodes/>
  <resources>
    {_switch(N1)}{_switch(N2)}
    <clone id="ms_drbd">
      <meta_attributes id="ms_drbd-meta">
        <nvpair id="ms_drbd-promotable" name="promotable" value="true"/><nvpair id="ms_drbd-notify" name="notify" value="true"/>
      </meta_attributes>
      {_primitive("p_drbd", 'class="ocf" provider="linbit" type="drbd"', {"drbd_resource": "r0"},
                  _op("p_drbd", 1, 29, "Promoted") + _op("p_drbd", 2, 31, "Unpromoted"))}
    </clone>
    <group id="notes">
      {_primitive("p_fs", f'{HEARTBEAT}"Filesystem"', MOUNTED, _op("p_fs", 1, 20))}
      {_primitive("p_unit", 'class="systemd" type="notes"', {}, _op("p_unit", 1, 10))}
      {_primitive("p_ip", f'{HEARTBEAT}"IPaddr2"', {"ip": ADDRESS, "cidr_netmask": "24"}, _op("p_ip", 1, 10))}
    </group>
  </resources>
  <constraints>
    {_elsewhere(N1)}{_elsewhere(N2)}
    <rsc_colocation id="notes-on-drbd" rsc="notes" with-rsc="ms_drbd" with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="drbd-then-notes" first="ms_drbd" first-action="promote" then="notes" then-action="start"/>
  </constraints>
  <rsc_defaults><meta_attributes id="stays">
    <nvpair id="stays-here" name="resource-stickiness" value="100"/>
  </meta_attributes></rsc_defaults>
  <op_defaults><meta_attributes id="ops"><nvpair id="ops-timeout" name="timeout" value="120s"/></meta_attributes></op_defaults>
</configuration><status/></cib>
"""
"""Monitors every 10 to 31 s and a stickiness of 100, as in the examples of its documentation."""
WITH_ITS_OWN_TOKEN = COROSYNC.replace("    token: 20000\n", "")
MAKE = f"""
cat >/etc/corosync/corosync.conf <<'END'
{WITH_ITS_OWN_TOKEN}
END
rm -f /var/lib/pacemaker/cib/*
cat >/var/lib/pacemaker/cib/cib.xml <<'END'
{CIB}END
chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml; chmod 600 /var/lib/pacemaker/cib/cib.xml; sync
systemctl start pacemaker
"""


@define
class PacemakerService(ServicePair):
    """Pacemaker serves `notes` from one of the nodes."""

    def take_over(self) -> None:
        """Start it on a pair whose service and DRBD are down, and wait until one node serves."""
        self.both(MAKE)
        self.until(lambda: any(map(self.serves_alone, (N1, N2))), "Pacemaker serves", 400)

    def move(self, to: str) -> None:
        """What an administrator types. The constraint that this leaves is removed again."""
        self.sh(to, f"crm_resource --resource ms_drbd --move --promoted --node {to} && crm_resource --wait && "
                    "crm_resource --resource ms_drbd --clear", timeout=400)

    def ready(self) -> bool:
        """Both nodes are members, each has its role, and Pacemaker has nothing left to do."""
        shown = self.sh(N1, "crm_mon --one-shot")
        whole = f"Online: [ {N1} {N2} ]" in shown and " Promoted: [" in shown and " Unpromoted: [" in shown
        return whole and "idle" in self.sh(N1, "crm_resource --wait && echo idle")

    def give_up(self) -> None:
        """Stop it on both nodes, with all that it runs."""
        self.both("systemctl stop pacemaker corosync")
