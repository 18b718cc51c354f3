/** The Debian packages: their contents, reproducibility, and validation by this machine's own tools. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { EXIT } from '../cli/exit.ts';
import { currentRelease, makePackages } from './package.ts';
import { debianChangelog, nodePackage } from './packaging/contents.ts';
import { writeDeb } from './packaging/deb.ts';
import { command, isInstalled } from './packaging/testing/root.ts';
import { commandHelps } from './reference/commands.ts';

const root = resolve(import.meta.dirname, '..');
const dist = join(root, 'dist');
/** A future date, because dpkg-deb itself only clamps newer dates. */
const epoch = 4_000_000_000;

/** The fastest compression level, which does not affect the contents. */
const QUICK = 1;

/** As dpkg-deb -c shows them, without directories. */
const NODE_FILES = `
-rw-r--r-- /etc/default/holdfast
-rw-r--r-- /etc/needrestart/conf.d/holdfast.conf
-rwxr-xr-x /usr/lib/holdfast/holdfast
-rwxr-xr-x /usr/lib/holdfast/holdfast-drbd
-rwxr-xr-x /usr/lib/holdfast/holdfast-guard
-rwxr-xr-x /usr/lib/holdfast/holdfast-journal
-rw-r--r-- /usr/lib/systemd/system/holdfast-guard.service
-rw-r--r-- /usr/lib/systemd/system/holdfast.service
-rw-r--r-- /usr/share/ansible/roles/holdfast/defaults/main.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/meta/main.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/apply.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/install.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/install_rpm.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/join.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/main.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/roll.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/roll_node.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/tasks/status.yml
-rw-r--r-- /usr/share/ansible/roles/holdfast/vars/main.yml
-rw-r--r-- /usr/share/bash-completion/completions/holdfast
-rw-r--r-- /usr/share/doc/holdfast/README.md
-rw-r--r-- /usr/share/doc/holdfast/changelog.gz
-rw-r--r-- /usr/share/doc/holdfast/copyright
-rw-r--r-- /usr/share/doc/holdfast/examples/strict.conf
-rw-r--r-- /usr/share/fish/vendor_completions.d/holdfast.fish
-rw-r--r-- /usr/share/holdfast/alerts.yml
-rw-r--r-- /usr/share/holdfast/grafana.json
-rw-r--r-- /usr/share/lintian/overrides/holdfast
-rw-r--r-- /usr/share/man/man8/holdfast-guard.8.gz
-rw-r--r-- /usr/share/man/man8/holdfast.8.gz
-rw-r--r-- /usr/share/selinux/packages/holdfast.cil
-rw-r--r-- /usr/share/zsh/vendor-completions/_holdfast
lrwxrwxrwx /usr/bin/holdfast -> ../lib/holdfast/holdfast`;

const COORDINATOR_FILES = `
-rw-r--r-- /usr/lib/holdfast/coordinator/config.capnp
-rw-r--r-- /usr/lib/holdfast/coordinator/index.js
-rw-r--r-- /usr/lib/holdfast/coordinator/page/assets/app.js
-rw-r--r-- /usr/lib/holdfast/coordinator/page/assets/icon.svg
-rw-r--r-- /usr/lib/holdfast/coordinator/page/assets/index.css
-rw-r--r-- /usr/lib/holdfast/coordinator/page/index.html
-rwxr-xr-x /usr/lib/holdfast/coordinator/workerd
-rw-r--r-- /usr/lib/systemd/system/holdfast-coordinator.service
-rw-r--r-- /usr/lib/sysusers.d/holdfast-coordinator.conf
-rw-r--r-- /usr/share/doc/holdfast-coordinator/changelog.gz
-rw-r--r-- /usr/share/doc/holdfast-coordinator/copyright
-rw-r--r-- /usr/share/holdfast-coordinator/default
-rw-r--r-- /usr/share/lintian/overrides/holdfast-coordinator
-rw-r--r-- /usr/share/man/man8/holdfast-coordinator.8.gz`;

/** As many as there are. */
const DOCS = '/usr/share/doc/holdfast/docs/';

interface Line {
  readonly mode: string;
  readonly owner: string;
  readonly path: string;
}

function contents(deb: string): Line[] {
  return outputOf('dpkg-deb', '-c', deb)
    .trimEnd()
    .split('\n')
    .map((line) => {
      const [, mode = '', owner = '', path = ''] = /^(\S+) (\S+) +\d+ \S+ \S+ \.(.*)$/.exec(line) ?? [];
      return { mode, owner, path };
    });
}

const filesOf = (lines: readonly Line[]) =>
  lines.filter(({ mode }) => !mode.startsWith('d')).map(({ mode, path }) => `${mode} ${path}`);

function outputOf(program: string, ...args: string[]): string {
  const { code, text } = command(program, args);
  equal(code, 0, text);
  return text;
}

const sha256 = (path: string) => createHash('sha256').update(readFileSync(path)).digest('hex');

describe('the packages', {
  skip: isInstalled('dpkg-deb') ? false : 'dpkg-deb is not installed: packages are built on Debian',
}, () => {
  let work = '';
  let node = '';
  let coordinator = '';
  /** Both, unpacked. */
  let tree = '';

  before(async () => {
    work = mkdtempSync(join(tmpdir(), 'holdfast-package-'));
    tree = join(work, 'tree');
    const made = await makePackages('deb', dist, work, { ...(await currentRelease()), epoch }, QUICK);
    [node = '', coordinator = ''] = made;
    for (const deb of made) outputOf('dpkg-deb', '-x', deb, tree);
  });
  after(() => rmSync(work, { recursive: true, force: true }));

  const read = (path: string) => readFileSync(join(tree, path), 'utf8');

  test('hold these files and no others', () => {
    const files = filesOf(contents(node)).filter((file) => !file.startsWith(`-rw-r--r-- ${DOCS}`));
    deepEqual(files.toSorted(), NODE_FILES.trim().split('\n').toSorted());
    deepEqual(filesOf(contents(coordinator)).toSorted(), COORDINATOR_FILES.trim().split('\n').toSorted());
  });

  test('contain the target of every link in the README and the documents', () => {
    const root = '/usr/share/doc/holdfast/README.md';
    const seen = new Set([root]);
    for (const file of seen)
      for (const [, link = ''] of read(file).matchAll(/\]\((?!https?:|#)([^)#\s]+)/g)) {
        const found = join(dirname(file), link);
        if (link.endsWith('/')) ok(existsSync(join(tree, found)), `${file}: ${link}`);
        else if (link.endsWith('.md')) seen.add(found);
        else ok(existsSync(join(tree, found)), `${file}: ${link}`);
      }
    ok(seen.size > 10, `${seen.size} documents`);
    ok(existsSync(join(tree, DOCS, 'schema/config.v1.json')));
  });

  test('belong to root, and only the state of a node is closed to others', () => {
    for (const deb of [node, coordinator])
      for (const { mode, owner, path } of contents(deb)) {
        equal(owner, 'root/root', path);
        if (mode.startsWith('d')) equal(mode, path === '/var/lib/holdfast/' ? 'drwx------' : 'drwxr-xr-x', path);
      }
  });

  test('declare their identity and dependencies', async () => {
    const { version, architecture } = await currentRelease();
    const field = (deb: string, name: string) => outputOf('dpkg-deb', '-f', deb, name).trim();
    equal(field(node, 'Version'), version);
    equal(field(node, 'Architecture'), architecture);
    match(
      field(node, 'Depends'),
      /^libatomic1, libc6 \(>= 2\.\d+\), libgcc-s1, libstdc\+\+6 \(>= [\d.]+\), iproute2, systemd$/,
    );
    match(
      field(coordinator, 'Depends'),
      new RegExp(`^libc6 .*, holdfast \\(= ${version.replaceAll('.', '\\.')}\\), ca-certificates, `),
    );
    equal(field(node, 'Conffiles'), '');
    match(outputOf('dpkg-deb', '-I', node, 'conffiles'), /^\/etc\/default\/holdfast\n\/etc\/needrestart\S+\n$/);
    equal(outputOf('dpkg-deb', '-I', coordinator).includes('conffiles'), false);
  });

  test('have the checksums of their files', () => {
    for (const deb of [node, coordinator]) {
      writeFileSync(join(tree, '.md5sums'), outputOf('dpkg-deb', '-I', deb, 'md5sums'));
      const { code, text } = command('sh', ['-c', 'cd "$1" && md5sum --check --quiet .md5sums', 'sh', tree]);
      equal(code, 0, text);
    }
    rmSync(join(tree, '.md5sums'));
  });

  test('are the same, byte for byte, when they are made again under another umask and zone', async (t) => {
    const umask = process.umask(0o077);
    const zone = process.env.TZ;
    t.after(() => {
      process.umask(umask);
      if (zone === undefined) delete process.env.TZ;
      else process.env.TZ = zone;
    });
    process.env.TZ = 'Pacific/Kiritimati';
    const again = join(work, 'again.deb');
    await writeDeb(await nodePackage(dist, { ...(await currentRelease()), epoch }), again, epoch, QUICK);
    equal(sha256(again), sha256(node));
  });

  test('have the date that was asked for on every file', () => {
    const dates = readdirSync(tree, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => statSync(join(entry.parentPath, entry.name)).mtimeMs);
    deepEqual([...new Set(dates)], [epoch * 1_000]);
  });

  test('have programs that run in place and find each other', async () => {
    const { version } = await currentRelease();
    equal(outputOf(join(tree, 'usr/bin/holdfast'), '--version').trim(), version.replaceAll('~', '-'));
    match(outputOf(join(tree, 'usr/lib/holdfast/holdfast-guard'), '--version'), /^holdfast-guard /);
    // the directory's mode is checked after the programs are found, and before any is started
    const data = join(work, 'data');
    mkdirSync(data, { mode: 0o755 });
    const served = command(join(tree, 'usr/bin/holdfast'), ['serve', '--listen', '127.0.0.1:0', '--data', data]);
    equal(served.code, 78, served.text);
    match(served.text, /chmod 700/);
  });

  for (const name of ['holdfast', 'holdfast-coordinator'])
    for (const script of ['postinst', 'prerm', 'postrm'])
      test(`${script} of ${name} is a script that a shell can read`, () => {
        const path = join(root, 'packaging', name, script);
        match(readFileSync(path, 'utf8'), /^#!\/bin\/sh\n(?:#.*\n)*set -e\n/);
        equal(outputOf('sh', '-n', path), '');
      });

  const COMPLETIONS = {
    bash: 'usr/share/bash-completion/completions/holdfast',
    zsh: 'usr/share/zsh/vendor-completions/_holdfast',
    fish: 'usr/share/fish/vendor_completions.d/holdfast.fish',
  };
  for (const [shell, path] of Object.entries(COMPLETIONS))
    test(`the completion for ${shell} is one that ${shell} can read`, {
      skip: isInstalled(shell) ? false : `${shell} is not installed`,
    }, () => {
      equal(outputOf(shell, '-n', join(tree, path)), '');
    });

  test('zsh finds its completion by the first line', () => match(read(COMPLETIONS.zsh), /^#compdef holdfast\n/));

  test('the manual has every command and exit code, and no unfilled placeholder', () => {
    const page = gunzipSync(readFileSync(join(tree, 'usr/share/man/man8/holdfast.8.gz'))).toString();
    doesNotMatch(page, /@[A-Z]+@/);
    const sections = [...page.matchAll(/^\.SS (.*)$/gm)].map(([, path = '']) => path.replaceAll('\\-', '-'));
    deepEqual(
      sections,
      commandHelps(72).map(({ path }) => path),
    );
    const codes = [...page.matchAll(/^(\d+)\t\S/gm)].map(([, code]) => Number(code));
    deepEqual(codes, Object.values(EXIT));
  });

  for (const page of ['holdfast.8', 'holdfast-guard.8', 'holdfast-coordinator.8'])
    test(`groff accepts ${page} without warnings`, {
      skip: isInstalled('groff') ? false : 'groff is not installed',
    }, () => {
      const file = join(work, page);
      writeFileSync(file, gunzipSync(readFileSync(join(tree, `usr/share/man/man8/${page}.gz`))));
      equal(outputOf('groff', '-t', '-man', '-Tutf8', '-ww', '-z', file), '');
    });

  test('the copyright files name what is built into the programs', () => {
    const own = read('usr/share/doc/holdfast/copyright');
    const ofPage = ['preact', '@preact/signals', '@preact/signals-core'];
    for (const name of ['Node.js', 'commander', 'zod', 'sax', 'smol-toml', ...ofPage])
      match(own, new RegExp(`^Comment: ${name} is part`, 'm'));
    match(read('usr/share/doc/holdfast-coordinator/copyright'), /^Comment: workerd is part/m);
  });

  test('the changelog is one that Debian’s tools read', () => {
    const release = { version: '1.2.0~rc.1', architecture: 'amd64', epoch };
    const changes =
      '# Changelog\n\n## 1.2.0 (unreleased)\n\n- One\n  line.\n\n### Fixed\n\n- Another.\n\n## 1.1.0\n\n- Old.\n';
    equal(
      debianChangelog('holdfast', changes, release).replace(/<.*>/, '<>'),
      'holdfast (1.2.0~rc.1) unstable; urgency=medium\n\n  * One line.\n  [ Fixed ]\n  * Another.\n\n -- Holdfast developers <>  Tue, 02 Oct 2096 07:06:40 +0000\n',
    );
  });

  const UNITS = 'usr/lib/systemd/system';
  /** Ten times the score of `systemd-analyze security`; docs/internals/packaging.md has the reasons for what is left open. */
  const EXPOSURE = { holdfast: 78, 'holdfast-guard': 56, 'holdfast-coordinator': 14 };
  const analyze = isInstalled('systemd-analyze') ? false : 'systemd-analyze is not installed';

  for (const [unit, most] of Object.entries(EXPOSURE))
    test(`the exposure of ${unit}.service is at most ${most / 10}`, { skip: analyze }, () => {
      const { code, text } = exposure(join(tree, UNITS, `${unit}.service`), most);
      equal(code, 0, text);
    });

  test('the exposure of holdfast.service with strict.conf is at most 2.8', { skip: analyze }, () => {
    const dir = join(work, 'strict');
    mkdirSync(join(dir, 'holdfast.service.d'), { recursive: true });
    writeFileSync(join(dir, 'holdfast.service'), read(`${UNITS}/holdfast.service`));
    writeFileSync(join(dir, 'holdfast.service.d/strict.conf'), read('usr/share/doc/holdfast/examples/strict.conf'));
    const { code, text } = exposure(join(dir, 'holdfast.service'), 28);
    equal(code, 0, text);
    ok(exposure(join(dir, 'holdfast.service'), 10).code !== 0, 'the threshold is looked at');
  });

  function exposure(unit: string, threshold: number) {
    return command('systemd-analyze', ['security', '--no-pager', '--offline=true', `--threshold=${threshold}`, unit]);
  }
});
