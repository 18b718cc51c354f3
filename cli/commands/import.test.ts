import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import {
  chmodSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { MAX_IMPORT_BYTES, MAX_IMPORT_FILES, MAX_IMPORT_LINES } from '../../importer/index.ts';
import { parseDocument } from '../../schemas/document/document.ts';
import { ran } from '../testing/terminal.ts';

const directory = mkdtempSync(join(tmpdir(), 'holdfast-import-'));
after(() => rmSync(directory, { recursive: true }));

function file(name: string, text: string): string {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const CRM = `node alice
node bob
# the address
primitive ip IPaddr2 params ip=192.0.2.10 cidr_netmask=24
primitive web systemd:nginx
primitive ipmi stonith:fence_ipmilan params ip=192.0.2.99 passwd=hunter2
group site ip web
`;
const crm = file('shop.crm', CRM);
const instance = (priority: number) => `vrrp_instance front {
  interface eth0
  virtual_router_id 7
  priority ${priority}
  authentication {
    auth_pass hunter2
  }
  virtual_ipaddress {
    192.0.2.10/24
  }
}
`;
const keepalived = file('alice.conf', instance(100));

test('the document goes to standard output, and the report to standard error', async () => {
  const { exit, out, err } = await ran(['import', '-', '--cluster', 'shop'], { stdin: CRM });
  equal(exit, 0);
  const parsed = parseDocument(out);
  ok(parsed.ok);
  deepEqual([parsed.config.cluster, Object.keys(parsed.config.groups)], ['shop', ['site']]);
  match(err, /^Carried over whole: 1 group on 2 nodes \(cluster: shop\)/);
  match(err, /systemctl disable nginx\.service[\s\S]*Next: the same with --out DIR/);
  doesNotMatch(out + err, /hunter2/);
});

test('--json is one object with a verdict for each statement', async () => {
  const { out, err } = await ran(['import', 'crmsh', crm, '--json']);
  const { schema, kind, whole, policies, sources, findings } = JSON.parse(out);
  deepEqual(
    [schema, kind, whole, Object.keys(policies), err],
    ['holdfast/import/v1', 'pacemaker', true, ['alice', 'bob'], ''],
  );
  const lines: { line: number; verdict: string; findings: number[] }[] = sources[0].lines;
  deepEqual(
    lines.map(({ line }) => line),
    [1, 2, 4, 5, 6, 7],
  );
  for (const { verdict, findings: own } of lines) ok(own.some((index) => findings[index].verdict === verdict));
  doesNotMatch(out, /hunter2/);
});

test('--node gives each node its file, and an include is found beside the file', async () => {
  file('bob/conf.d/front.conf', instance(150));
  const bob = file('bob/keepalived.conf', 'global_defs {\n}\ninclude /etc/keepalived/conf.d/*.conf\n');
  const { out, err } = await ran(['import', '--node', `alice=${keepalived}`, '--node', `bob=${bob}`]);
  const parsed = parseDocument(out);
  deepEqual(parsed.ok && parsed.config.groups.front?.on, ['bob', 'alice']);
  match(err, /^\S*bob\/conf\.d\/front\.conf$/m);
  doesNotMatch(out + err, /hunter2/);
});

test('a mount unit and a DRBD resource may be named beside a promoter file', async () => {
  const files = [
    file('reactor/srv.mount', '[Mount]\nWhat=/dev/drbd1\nWhere=/srv\nType=ext4\n'),
    file('reactor/r0.res', 'resource r0 {\n  disk /dev/vdb;\n  on alice { node-id 0; }\n  on bob { node-id 1; }\n}\n'),
    file('reactor/r0.toml', '[[promoter]]\n[promoter.resources.r0]\nstart = ["srv.mount"]\n'),
  ];
  for (const named of [files, files.slice(2)])
    match((await ran(['import', ...named])).out, /nodes: \[alice, bob\][\s\S]*\/dev\/drbd1 \/srv ext4/);
});

test('--out writes private files, and replaces them only with --force', async () => {
  const out = join(directory, 'new/shop');
  const contents = () => globSync('**/{*,.*}', { cwd: out }).toSorted();
  equal((await ran(['import', crm, '--out', out])).exit, 0);
  const all = ['cluster.yaml', 'policy', 'policy/alice.yaml', 'policy/bob.yaml', 'report.txt'];
  deepEqual(contents(), all);
  equal(statSync(join(out, 'cluster.yaml')).mode & 0o777, 0o600);
  rmSync(join(out, 'cluster.yaml'));
  writeFileSync(join(out, 'report.txt'), 'mine');
  const again = await ran(['import', crm, '--out', out]);
  deepEqual([again.exit, contents()], [1, all.slice(1)]);
  match(again.err, /report\.txt exist; nothing was written.*\n.*--force/);
  deepEqual([(await ran(['import', crm, '--out', out, '--force'])).exit, contents()], [0, all]);
  match(readFileSync(join(out, 'report.txt'), 'utf8'), /^Carried over/);
});

test('--out leaves the directory as it was when one file cannot be written', async () => {
  const out = dirname(file('half/cluster.yaml', 'mine'));
  // a dangling symlink: no file exists, but the directory cannot be created
  symlinkSync('missing/deeper', join(out, 'policy'));
  equal((await ran(['import', crm, '--out', out, '--force'])).exit, 74);
  deepEqual(readdirSync(out).toSorted(), ['cluster.yaml', 'policy']);
  equal(readFileSync(join(out, 'cluster.yaml'), 'utf8'), 'mine');
});

test('an unsupported statement changes the exit code only with --detailed-exitcode', async () => {
  const stdin = `${CRM}rsc_ticket t ticket-a: site\n`;
  equal((await ran(['import', '-'], { stdin })).exit, 0);
  equal((await ran(['import', '-', '--detailed-exitcode'], { stdin })).exit, 2);
  equal((await ran(['import', crm, '--detailed-exitcode'])).exit, 0);
});

test('--compare prints a table of resources by scenario', async () => {
  const { out } = await ran(['import', '--compare', crm]);
  match(out, /^RESOURCE +ALL UP +ALICE DOWN +ALICE BACK +BOB DOWN +BOB BACK\nip +alice +bob +bob +alice +alice$/m);
  match(out, /cibadmin --query/);
});

test('comments and the status of a CIB do not count as statements', async () => {
  const padding = `${'x'.repeat(1_000)}`;
  const nodes = '<nodes><node id="1" uname="alice"/></nodes>';
  const resources = '<resources><primitive id="web" class="systemd" type="nginx"/></resources>';
  const status = `<status>\n${`<node_state id="${padding}"/>\n`.repeat(2_200)}</status>`;
  for (const stdin of [
    CRM + `# ${padding}\n`.repeat(2_200),
    `<cib><configuration>${nodes}${resources}</configuration>${status}</cib>`,
  ])
    match((await ran(['import', '-'], { stdin })).out, /service: nginx/);
});

const large = file('large.xml', '');
truncateSync(large, MAX_IMPORT_BYTES + 1);

for (const [what, args, exit, message] of [
  ['no file', [], 64, /name a file/],
  ['a missing file', ['missing.xml'], 64, /cannot read missing\.xml: there is no such file/],
  ['a directory', [directory], 64, /is a directory/],
  ['an empty file', [file('empty', '\n')], 65, /is empty/],
  ['corosync.conf', [file('corosync.conf', 'totem {\n  version: 2\n}\n')], 65, /corosync\.conf, which.*\n.*cibadmin/],
  ['a document', [file('shop.yaml', 'cluster: shop\nnodes: [alice]\n')], 65, /Holdfast document already/],
  ['a letter', [file('letter', 'Dear Bob,\nhow are you?\n')], 65, /is none of: .*\n.*--kind/],
  ['two kinds', [crm, keepalived], 65, /configures Pacemaker, and .* configures keepalived/],
  ['too many bytes', [large], 65, /too large: an import reads at most 10 MiB/],
  ['a file without an end', ['/dev/zero'], 65, /at most 10 MiB/],
  ['too many lines', [file('long', '\n'.repeat(MAX_IMPORT_LINES + 1))], 65, /at most \d+ lines/],
  [
    'too many statements',
    [file('dense', `${'primitive a Dummy '.repeat(1_000)}\n`.repeat(120))],
    65,
    /2 MiB of statements/,
  ],
  ['too many files', Array.from({ length: MAX_IMPORT_FILES + 1 }, (_, index) => `${index}`), 65, /at most \d+ files/],
  ['--node without a file', ['--node', 'alice'], 64, /NAME=FILE/],
  ['a node twice', [crm, '--nodes', 'alice,Alice'], 64, /names alice twice/],
  ['a bad name of the cluster', [crm, '--cluster', 'my shop'], 64, /--cluster my shop: lower-case/],
  ['--force alone', [crm, '--force'], 64, /--out/],
] as const)
  test(`${what} is refused with exit code ${exit}`, async () => {
    const result = await ran(['import', ...args]);
    match(result.err, message);
    deepEqual([result.exit, result.out], [exit, '']);
  });

test('a stonith password is only in its private file, also when that replaces a public one', async () => {
  const input = file('fenced.crm', CRM.replace('passwd=', 'pcmk_host_list=bob passwd='));
  const secret = file('fenced/secrets/ipmi.password', 'old');
  chmodSync(secret, 0o644);
  for (const options of [[], ['--json'], ['--out', join(directory, 'fenced'), '--force', '--json']]) {
    const { exit, out, err } = await ran(['import', input, ...options]);
    equal(exit, 0);
    doesNotMatch(out + err, /hunter2/);
  }
  deepEqual([readFileSync(secret, 'utf8'), statSync(secret).mode & 0o777], ['hunter2\n', 0o600]);
});
