# Every feature of the second release. Both it and this version have to accept the document: add nothing newer.
cluster: shop
nodes:
  alice: { labels: [disk=ssd] }
  bob:
  carol:
lease: { ttl: 4s, renew: 1s }
groups:
  postgres:
    everywhere: true
    resources:
      - ocf: { agent: "heartbeat:pgsql", promotable: true, params: { rep_mode: sync, pgport: 5432 } }
        timeouts: { start: 1m, stop: 1m, monitor: 30s, promote: 2m, demote: 2m }
        interval: 2s
  galera:
    everywhere: true
    resources:
      - ocf: { agent: "heartbeat:galera", promotable: all }
  proxy:
    everywhere: true
    resources:
      - service: haproxy
        check: { tcp: "127.0.0.1:8404" }
  primary:
    resources:
      - promote: postgres
      - vip: 192.0.2.10/24
  files:
    on: [alice, bob]
    prefer: [disk=ssd]
    failback: 5m
    resources:
      - drbd: r0
      - mount: { device: /dev/drbd0, directory: /srv/files, fstype: ext4, options: noatime, fsck: never }
      - service: { unit: exports, acceptRisk: may-run-twice }
        onFail: hold
        check: { script: exported }
  web:
    after: [primary, { group: files, optional: true, only: start }]
    near: [files, { not: batch }]
    requires: uplink
    needs:
      - service: chrony
      - { http: "http://127.0.0.1:8404/healthz", status: 200-299, contains: ok, host: example.org }
      - { tcp: "127.0.0.1:5432", every: 2s, timeout: 1s, fall: 2, rise: 1 }
      - ping: 192.0.2.1
      - interface: { alice: eth1, bob: eth1, carol: enp2s0 }
    onStart: { script: announce, timeout: 10s }
    onStop: { script: withdraw, acceptRisk: may-run-twice }
    resources:
      - vip:
          address: 192.0.2.11/24
          interface: { alice: eth0, bob: eth0, carol: enp1s0 }
          patience: 5s
          route: default via 192.0.2.1 table 100
          rule: table 100
      - vip: [192.0.2.12/24, "2001:db8::12/64"]
      - service: nginx
        id: server
        failures: { count: 2, window: 5m }
        fall: 2
        rise: 2
        check:
          {
            http: "http://localhost/",
            every: 2s,
            timeout: 1s,
            fall: 2,
            rise: 2,
            grace: 30s,
            status: 200,
            contains: ok,
            host: example.org,
          }
      - ocf: { agent: "heartbeat:docker", acceptRisk: may-run-twice }
        critical: false
  cache:
    with: primary
    resources:
      - { service: memcached, onFail: move }
  batch:
    apart: { group: primary, givesWay: true }
    failover: manual
    resources:
      - { service: batch, onFail: stop }
  leader:
    needs: [{ script: leads, leader: true }]
    resources:
      - vip: 192.0.2.13/24
  archive:
    fence: always
    resources:
      - mount: { device: /dev/sdb, directory: /srv/archive, fstype: xfs, disk: shared }
