import { inside, type Mistakes, testRefusals, values, withGroups, withResource } from '../testing/document.ts';

testRefusals('resources', {
  ...inside(withResource, {
    'a mistyped kind': ['vpi: 192.0.2.10/24', '6:9 .vpi', /unknown key `vpi`/, 'vip'],
    'every DRBD resource at once': ['drbd: all', '6 .drbd', /name each DRBD resource/],
    'a path instead of the name of a DRBD resource': [
      'drbd: /dev/drbd0',
      '6 .drbd',
      /the name of one DRBD resource, as `drbdadm sh-resources` lists them/,
    ],
    'a resource without a kind': [
      'id: x',
      '6',
      /no kind; it needs vip, drbd, mount, service, container, compose, vm, ocf or promote/,
    ],
    'two kinds in one resource': [
      'vip: 192.0.2.10/24\nocf: { agent: heartbeat:nginx }',
      '7:9 .ocf',
      /not vip and ocf; make each its own list item/,
    ],
    'the interface beside the address': [
      'vip: 192.0.2.10/24\ninterface: eth0',
      '7 .interface',
      /`interface` belongs inside `vip`/,
    ],
    'a mistyped key inside vip': [
      'vip: { address: 192.0.2.10/24, intreface: eth0 }',
      '6 .vip.intreface',
      /unknown key `intreface`/,
      'interface',
    ],
    'a number as address': ['vip: 10', '6 .vip', /must be .*, not the number 10/],
    'an interface name that is an option': [
      'vip: { address: 192.0.2.10/24, interface: --help }',
      '6 .vip.interface',
      /“--help” is not the name of a network interface/,
    ],
    'an interface name that is too long': [
      `vip: { address: 192.0.2.10/24, interface: ${'a'.repeat(128)} }`,
      '6',
      /at most 127 characters/,
    ],
    'a unit by its path': [
      'service: /lib/systemd/system/mariadb.service',
      '6:18 .service',
      /is a path; write the name/,
      'mariadb.service',
    ],
    'a socket as service': ['service: ssh.socket', '6', /is a socket; only service/],
    'a template': ['service: app@', '6', /template.* for example app@1\.service/],
    'a unit that looks like an option': [
      'service: { unit: "-H.service" }',
      '6 .service.unit',
      /not the name of a service unit/,
    ],
    'two units in one': ['service: mariadb nginx', '6', /not the name of a service/],
    'a pattern as unit': ['service: "app@*"', '6', /not the name of a service/],
    'a long unit': [`service: ${'a'.repeat(250)}`, '6', /not the name of a service/],
    'an OCF agent without its provider': [
      'ocf: { agent: nginx }',
      '6:23 .ocf.agent',
      /provider:type, for example heartbeat:nginx/,
      'heartbeat:nginx',
    ],
    'an OCF agent without braces': [
      'ocf: "heartbeat:nginx"',
      '6',
      /must be a mapping with agent, params, promotable, replicationScript and acceptRisk, not “heartbeat:nginx”/,
      '{ agent: heartbeat:nginx }',
    ],
    'a list as parameter': [
      'ocf: { agent: "heartbeat:nginx", params: { port: [80] } }',
      '6 .ocf.params.port',
      /not a list/,
    ],
    'a parameter without a value': [
      'ocf:\n  agent: heartbeat:nginx\n  params:\n    port:',
      '9 .ocf.params.port',
      /`port` is empty; it must be text, a number or true or false/,
    ],
    'a parameter name with a hyphen': [
      'ocf: { agent: "heartbeat:nginx", params: { "a-b": 1 } }',
      '6 .ocf.params.a-b',
      /“a-b” is not a valid name: not a parameter name/,
    ],
    'a line break in a parameter': [
      'ocf: { agent: "heartbeat:nginx", params: { x: "a\\nb" } }',
      '6',
      /no control characters or line breaks/,
    ],
    'a time-out of nothing': [
      'vip: 192.0.2.10/24\ntimeouts: { start: 0s }',
      '7 .timeouts.start',
      /from 1ms to 24h, not 0s/,
    ],
    'a monitor at every turn': ['vip: 192.0.2.10/24\ninterval: 5ms', '7 .interval', /from 0\.1s to 24h/],
  }),
  ...inside(withGroups, {
    'a DRBD resource in two groups': [
      '  db:\n    resources: [{ drbd: r0 }]\n  web:\n    resources: [{ drbd: { resource: r0 } }]\n',
      '7 groups.web.resources[0].drbd.resource',
      /the DRBD resource r0 is already used by groups\.db\.resources\[0\]/,
    ],
    'the same unit in two groups, in two spellings': [
      '  a: { resources: [{ service: mariadb }] }\n  b: { resources: [{ service: { unit: mariadb.service } }] }\n',
      '5 groups.b.resources[0].service.unit',
      /the unit mariadb\.service is already used by groups\.a\.resources\[0\]/,
    ],
  }),
  'an id that is another’s': [
    withResource('vip: 192.0.2.10/24\n  id: x')
      .replace('  id', 'id')
      .concat('      - vip: 192.0.2.11/24\n        id: x\n'),
    '9 groups.db.resources[1].id',
    /the id `x` is already used by groups\.db\.resources\[0\]/,
    'x-2',
  ],
});

testRefusals(
  'addresses',
  values('the address', (address) => withResource(`vip: ${address}`), '6:14 .vip', [
    ['192.0.2.10', /no prefix length/, '192.0.2.10/24'],
    ['"2001:db8::10"', /no prefix length/, '2001:db8::10/64'],
    ['192.0.2.10/33', /from 1 to 32, not “33”/],
    ['192.0.2.10/', /from 1 to 32/],
    ['192.0.2.10/255.0.255.0', /not “255\.0\.255\.0”/],
    ['192.0.2.10/0.0.0.255', /from 1 to 32/, '192.0.2.10/24'],
    ['192.0.2.10 netmask 255.255.255.0', /with a slash/, '192.0.2.10/24'],
    ['192.0.2.10/24 dev eth0', /interface has a key/, '{ address: 192.0.2.10/24, interface: eth0 }'],
    ['192.0.2.10 brd + dev eth0 label eth0:1', /interface has a key/, '{ address: 192.0.2.10/24, interface: eth0 }'],
    ['192.0.2.10/24 label eth0:1', /write only the address/, '192.0.2.10/24'],
    ['192.0.2.0/24', /is the network itself/],
    ['192.0.2.255/24', /broadcast address of its subnet/],
    ['255.255.255.255/32', /is the broadcast address/],
    ['127.0.0.1/8', /loopback/],
    ['"::1/128"', /loopback/],
    ['0.0.0.0/0', /unspecified/],
    ['224.0.0.18/24', /multicast/],
    ['"ff02::1/64"', /multicast/],
    ['169.254.1.1/16', /link-local/],
    ['"fe80::1/64"', /link-local/],
    ['"fe80::1%eth0/64"', /names a zone/],
    ['240.0.0.1/24', /reserved range/],
    ['"::ffff:192.0.2.10/120"', /IPv4-mapped IPv6/, '192.0.2.10/24'],
    ['"2001:db8::/64"', /anycast/],
    ['"2001:db8::g/64"', /not an IPv6 address/],
    ['192.0.2/24', /four numbers/],
    ['192.0.02.1/24', /leading zeros/],
    ['0x7f000001/8', /not an IP address/],
    ['www.example.org/24', /names are not looked up/],
  ]),
);

const lines = values('the mount', (mount) => withResource(`mount: ${mount}`), '6:16 .mount', [
  ['/dev/drbd0 /srv/mysql', /too short for a mount: write `device directory fstype/],
  [
    '/dev/drbd0 /srv/mysql ext4 noatime 0 2',
    /more than four fields.*\/etc\/fstab/,
    '/dev/drbd0 /srv/mysql ext4 noatime',
  ],
  ['/srv/disk.img /srv/mysql ext4', /not a block device below \/dev/],
  ['/dev/shm/x /srv/mysql ext4', /not a block device/],
  ['/dev/../etc/passwd /srv/mysql ext4', /device.* has \. or \.\. in it/],
  ['drbd0 /srv/mysql ext4', /device “drbd0” is not an absolute path/],
  ['/dev/drbd0 srv/mysql ext4', /directory “srv\/mysql” is not an absolute path/],
  ['/dev/drbd0 /srv/../etc ext4', /has \. or \.\. in it/],
  ['/dev/drbd0 / ext4', /\/ is a system directory/],
  ['/dev/drbd0 /etc/mysql ext4', /\/etc\/mysql is a system directory/],
  ['/dev/drbd0 /var/lib ext4', /\/var\/lib is a system directory/],
  ['/dev/drbd0 /usr/lib/x ext4', /is a system directory/],
  ['/dev/drbd0 /usr/local ext4', /is a system directory/],
  ['/dev/drbd0 /var/lib/holdfast/x ext4', /is a system directory/],
  ['/dev/drbd0 /dev/x ext4', /is a system directory/],
  ['/dev/drbd0 /srv/mysql etx4', /known are ext4, ext3/, '/dev/drbd0 /srv/mysql ext4'],
  ['/dev/drbd0 /srv/mysql btrfs', /btrfs.*device number/],
  ['/dev/drbd0 /srv/mysql nfs4', /not mounted from a block device/],
  ['/dev/drbd0 /srv/mysql ext4 noatime,bind', /option `bind` is not allowed/],
  ['/dev/drbd0 /srv/mysql ext4 x-mount.mkdir', /is not allowed/],
  ['/dev/drbd0 /srv/mysql ext4 ro;id', /“ro;id” is not a mount option/],
  ['/dev/drbd0 /srv/mysql ext4 ro,', /“” is not a mount option/],
]);

const mapped = (more: string) => withResource(`mount: { device: /dev/sdb1, directory: /srv/a, fstype: ext4${more} }`);
const inOneGroup = (first: string, second: string) =>
  withResource(`mount: ${first} ext4`).concat(`      - mount: ${second} ext4\n`);
const inTwoGroups = (first: string, second: string) =>
  withResource(`mount: ${first} ext4`).concat(`  web: { resources: [{ mount: ${second} ext4 }] }\n`);
const twice = (first: string, second: string, expectedDetail: RegExp): Mistakes => ({
  [`${first} and ${second} in one group`]: [inOneGroup(first, second), '7', expectedDetail],
  [`${first} and ${second} in two groups`]: [inTwoGroups(first, second), '7', expectedDetail],
});
testRefusals('mounts', {
  ...inside(withResource, {
    'a device as a part of its own': [
      'mount:\n  device: /tmp/x\n  directory: /srv/a\n  fstype: ext4',
      '7 .mount.device',
      /not a block device/,
    ],
    'a mount without its type': [
      'mount: { device: /dev/sdb1, directory: /srv/a }',
      '6 .mount.fstype',
      /mount has no `fstype`/,
    ],
    'a list as a mount': [
      'mount: [/dev/sdb1, /srv/a, ext4]',
      '6 .mount',
      /must be text or a mapping with device, directory, fstype.*not a list/,
    ],
  }),
  ...inside(mapped, {
    'a mistyped key of a mount': [', fcsk: never', '6 .mount.fcsk', /unknown key `fcsk`/, 'fsck'],
    'a check by force': [', fsck: force', '6 .mount.fsck', /one of auto or never, not “force”/],
    'a risk that is none': [
      ', acceptRisk: shared-disk-without-watchdog',
      '6 .mount.acceptRisk',
      /for `disk: shared` only/,
    ],
    'an unknown risk': [
      ', disk: shared, acceptRisk: all',
      '6 .mount.acceptRisk',
      /must be shared-disk-without-watchdog/,
    ],
  }),
  'a mount inside that of another group': [
    inTwoGroups('/dev/b /srv/a', '/dev/c /srv/a/b'),
    '7',
    /lies in \/srv\/a of groups\.db\.resources\[0\], another group: put both into one group/,
  ],
  'a mount around that of another group': [
    inTwoGroups('/dev/b /srv/a/b', '/dev/c /srv/a'),
    '7',
    /another group, lies in \/srv\/a: put both/,
  ],
  'a mount that hides one before it': [
    inOneGroup('/dev/b /srv/a/b', '/dev/c /srv/a'),
    '7',
    /would hide \/srv\/a\/b.*put the outer one first/,
  ],
  ...lines,
  ...twice('/dev/b /srv/a', '/dev/c /srv/a', /the directory \/srv\/a is already used by groups\.db\.resources\[0\]/),
  ...twice('/dev/b /srv/a', '/dev/b /srv/c', /the device \/dev\/b is already used by groups\.db\.resources\[0\]/),
});
