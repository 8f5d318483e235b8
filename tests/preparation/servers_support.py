"""Two blank servers, as they describe themselves to `init`."""

from orchestrator.subjects.adoption.generate_config import SshDestination
from orchestrator.subjects.preparation.hardware import parse_hardware
from orchestrator.text.output_sections import OutputSections

PRINTED = """
==login
owner
==disks
/dev/sda\t480103981056\t512\t/dev/disk/by-id/ata-SYSTEM\thas data: PMBR gpt
/dev/sdb\t16000900661248\t512\t/dev/disk/by-id/wwn-0x5 /dev/disk/by-path/pci-1 /dev/disk/by-id/ata-MODEL_SERIAL{n}\t
/dev/sdc\t16000900661248\t4096\t\t
/dev/sdd\t0\t512\t\tcannot be written
==about /dev/sdb
MODEL="ST16000  NM" TRAN="sata" RM="0"
zeros sampled
==about /dev/sdc
MODEL="Stick" TRAN="usb" RM="1"
zeros not at 0
==addresses
2: eno1    inet 192.0.2.1{n}/24 brd 192.0.2.255 scope global eno1
2: eno1    inet6 2001:db8::1{n}/64 scope global dynamic
3: eno2    inet 203.0.113.1{n}/24 scope global eno2
4: ens1    inet 198.51.100.1{n}/24 scope global ens1
5: docker0    inet 172.17.0.1/16 scope global docker0
==speeds
/sys/class/net/eno2/speed:1000
/sys/class/net/ens1/speed:10000
/sys/class/net/docker0/speed:100000
==bmc
present
IP Address Source       : Static Address
IP Address              : 192.0.2.2{n}
"""
SERVERS = tuple(parse_hardware(f"linux-nas0{n}", OutputSections.parse(PRINTED.format(n=n))) for n in (1, 2))
TYPED = {f"linux-nas0{n}": SshDestination(f"192.0.2.1{n}", "owner") for n in (1, 2)}
