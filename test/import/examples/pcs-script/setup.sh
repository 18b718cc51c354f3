#!/bin/sh
# A Samba server with two volumes on a SAN.
set -e
NET=192.0.2
PCS="pcs -f archive.xml"

pcs host auth alice bob -u hacluster -p hunter2
pcs cluster setup archive alice bob --start
pcs cluster cib archive.xml

$PCS stonith create pdu fence_apc ip=198.51.100.9 password=hunter2 pcmk_host_map="alice:3;bob:4"
$PCS resource create volumes LVM-activate vgname=archive vg_access_mode=system_id --group files
for share in scans letters; do
  $PCS resource create $share Filesystem device=/dev/archive/$share directory=/srv/$share fstype=ext4 --group files
done
$PCS resource create smbd systemd:smbd \
  op monitor interval=60s meta migration-threshold=2 failure-timeout=10min --group files
$PCS resource create address IPaddr2 ip=$NET.40 cidr_netmask=24 --group files --before smbd
$PCS resource update smbd op monitor interval=20s

$PCS resource create indexer systemd:indexer --disabled
$PCS constraint order files then indexer kind=Optional
$PCS constraint location indexer avoids alice
pcs cluster cib-push archive.xml
