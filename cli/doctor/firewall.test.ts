import { test } from 'node:test';
import { type FirewallFacts, firewallFindings, parseSections } from './firewall.ts';
import { expectFindings } from './testing/findings.ts';

/** As firewall-cmd prints zones. */
function zones(publicZone: string, workZone = '') {
  return parseSections(`public (default, active)
  target: default
  interfaces: eth0
${publicZone}

trusted
  target: ACCEPT
  interfaces: eth1
  sources: 

work (active)
  target: default
  sources: ipset:office 198.51.100.0/24 2001:db8::/32
${workZone}
`);
}

function factsOf(all: FirewallFacts['zones'], differs: Partial<FirewallFacts> = {}): FirewallFacts {
  return {
    listener: { program: 'agent', protocol: 'udp', port: 7480, host: '*', clients: ['192.0.2.12'] },
    ingress: [{ source: '192.0.2.12', interface: 'eth0' }],
    defaultZone: 'public',
    zones: all,
    permanentZones: all,
    services: parseSections('ssh\n  ports: 22/tcp\ncluster\n  ports: 7480/udp\n'),
    ...differs,
  };
}

const rich = (rule: string) => `  rich rules: \n\trule family="ipv4" ${rule}`;
const OPEN = [/^ok UDP port 7480: .*zone public/] as const;
const CLOSED = [
  /^warning .*closed in firewalld’s zone public/,
  /^firewall-cmd --zone=public --add-port=7480\/udp && /,
] as const;

for (const [settings, expected] of [
  ['  services: ssh', CLOSED],
  ['  services: ssh cluster', OPEN],
  ['  ports: 7480/tcp 748/udp', CLOSED],
  ['  ports: 80/tcp 7000-7480/udp', OPEN],
  ['  source-ports: 7480/udp', CLOSED],
  ['  protocols: udp', OPEN],
  [rich('port port="7480" protocol="udp" accept'), OPEN],
  [rich('port port="7480" protocol="udp" drop'), CLOSED],
  [rich('service name="ssh" accept'), CLOSED],
  [rich('protocol value="vrrp" accept'), CLOSED],
  [rich('source address="192.0.2.0/24" accept'), OPEN],
  [rich('source address="192.0.2.12" accept'), OPEN],
  [rich('source address="10.9.9.9" accept'), CLOSED],
  [rich('source address="10.9.9.0/24" service name="cluster" accept'), CLOSED],
  [rich('source NOT address="10.9.9.9" accept'), OPEN],
  [rich('source NOT address="192.0.2.0/24" accept'), CLOSED],
  [rich('source ipset="nodes" accept'), [/^warning .*open only for ipset:nodes, /, /^unless .*--zone=public/]],
] as const)
  test(`firewalld with ${settings.trim().replace(/\s+/g, ' ')}`, () =>
    expectFindings(firewallFindings(factsOf(zones(settings))), [expected]));

test('the zone of a client is that of its address, else of its interface, else the default', () => {
  const ingress = [
    { source: '2001:db8::12', interface: 'eth1' },
    { source: '192.0.2.12', interface: 'eth1' },
    { source: '192.0.2.13', interface: 'eth2' },
  ];
  expectFindings(firewallFindings(factsOf(zones(''), { ingress })), [
    [/^warning .*zone work/, /--zone=work/],
    [/^ok .*zone trusted/],
    CLOSED,
  ]);
});

test('a rich rule must admit every client, also after a reload', () => {
  const ingress = ['192.0.2.12', '192.0.2.13', 'fd00::12'].map((source) => ({
    source,
    interface: 'eth0',
  }));
  const forOne = zones(rich('source address="192.0.2.12" accept'));
  const forIpv4 = zones(rich('port port="7480" protocol="udp" accept'));
  expectFindings(firewallFindings(factsOf(forOne, { ingress })), [
    [/^warning .*zone public .*: 192\.0\.2\.13, fd00::12$/, CLOSED[1]],
  ]);
  expectFindings(firewallFindings(factsOf(forIpv4, { ingress })), [[/zone public .*: fd00::12$/, CLOSED[1]]]);
  expectFindings(firewallFindings(factsOf(forIpv4, { ingress: ingress.slice(0, 2), permanentZones: forOne })), [
    [/^warning .*until the next reload/, /^firewall-cmd --permanent/],
  ]);
});

const PODMAN = '\npodman (active)\n  target: ACCEPT\n  sources: 10.88.0.0/16';
const IF_OTHER_NODES = /^unless .*: firewall-cmd --zone=public --add-port=8443\/tcp && /;

for (const [name, all, expected] of [
  ['closed', zones(''), [/^warning .*is closed in firewalld’s zone public: /, /^firewall-cmd --zone=public/]],
  ['open in the zone of the interface', zones('  ports: 8443/tcp', PODMAN), [/^ok .*zone public/]],
  ['open for its address family', zones(rich('port port="8443" protocol="tcp" accept')), [/^ok .*zone public/]],
  [
    'open only for another address family',
    zones(rich('port port="8443" protocol="tcp" accept').replace('ipv4', 'ipv6')),
    [/^warning .*is closed in firewalld’s zone public: /, /^firewall-cmd --zone=public/],
  ],
  [
    'open only in a zone that has sources',
    zones('', PODMAN),
    [/^warning .*open only for 10\.88\.0\.0\/16, .*closed in firewalld’s zone public/, IF_OTHER_NODES],
  ],
  [
    'open only for the source of a rich rule',
    zones(rich('source address="10.9.9.9" accept')),
    [/^warning .*open only for 10\.9\.9\.9, /, IF_OTHER_NODES],
  ],
] as const)
  test(`a port with unknown clients is ${name}`, () => {
    const listener = { program: 'coordinator', protocol: 'tcp', port: 8443, host: '0.0.0.0', clients: [] } as const;
    expectFindings(firewallFindings(factsOf(all, { listener, ingress: [{ interface: 'eth0' }] })), [expected]);
  });
