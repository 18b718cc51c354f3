import { deepEqual } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { facts, refused, uncovered } from './testing/facts.ts';
import { CIB, CRMSH, PCS_CONFIG_0_9, PCS_CONFIG_0_12 } from './testing/samples.ts';

const readsLike = (text: string, plain: string) =>
  deepEqual([facts(text), refused(text), uncovered(text)], [facts(plain), [], []], text);

const LISTING = `${PCS_CONFIG_0_12}
Resources:
  Resource: volume_group_of_the_shop (class=ocf provider=heartbeat type=LVM-activate)
    Attributes: volume_group_of_the_shop-instance_attributes
      config=/etc/postgresql/15/main/postgresql.conf
      device=/dev/disk/by-id/dm-uuid-mpath-3600000000000000000000000000000000000000000000000001-part1
      options="first second --third-option fourth=4 fifth sixth seventh eighth"
    Operations:
      monitor: volume_group_of_the_shop-monitor-interval-30s
        interval=30s timeout=90s on-fail=restart start-delay=10s OCF_CHECK_LEVEL=10
`;

/** pcs wraps with this library. */
const WRAP = `import json, sys, textwrap
lines = sys.stdin.read().split('\\n')
def wrap(line, width): return textwrap.fill(line, width, subsequent_indent=' ' * (4 + len(line) - len(line.lstrip())))
print(json.dumps(['\\n'.join(wrap(line, width) for line in lines) for width in range(40, 110)]))`;

test('lines that pcs wrapped are joined at every width', (t) => {
  const { error, stdout } = spawnSync('python3', ['-c', WRAP], { input: LISTING, encoding: 'utf8' });
  if (error !== undefined) return t.skip('python3 is not installed');
  for (const text of JSON.parse(stdout)) readsLike(text, LISTING);
});

test('lines that a terminal folded are joined', () => {
  const transcript = `[root@alice ~]# pcs resource create data Filesystem device=/dev/sdb1 directory=/srv/data fstype=xfs --group web
[root@alice ~]# pcs resource create address IPaddr2 ip=192.0.2.10 cidr_netmask=24 nic=eth0 --group web\n`;
  for (const text of [CIB, CRMSH, PCS_CONFIG_0_9, transcript])
    for (const width of [50, 64, 80, 100]) readsLike(text.replace(new RegExp(`.{${width}}(?=.)`, 'g'), '$&\n'), text);
});

test('prompts, window titles and colours are ignored', () => {
  for (const prompt of [
    '\x1b]0;root@alice: ~\x07\x1b[?2004h\x1b[1mroot@alice\x1b(B\x1b[m:~# ',
    '(venv) [me@alice ~]$ ',
    'me@alice:~> ',
    'alice ~ # ',
  ])
    readsLike(`${prompt}crm configure show\n${CRMSH}${prompt}\n`, CRMSH);
});
