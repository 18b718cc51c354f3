/**
 * Interprets a script of `pcs` and `crm` commands, or a crmsh listing. Supports shell variables and `for` loops over
 * words. Conditions are not evaluated and functions are not called: each command is read once, where it is written.
 */

import { wordSet } from '../../../collections.ts';
import type { Judgement } from '../../../draft.ts';
import { ImportError, type Span, type Word } from '../../../source.ts';
import { readCib } from '../cib/index.ts';
import { texts } from '../command.ts';
import { Crmsh } from '../crmsh/commands.ts';
import { cibStart } from '../kind.ts';
import { MAX_DEPTH, OBJECT_STEPS } from '../limits.ts';
import { runPcs } from '../pcs/index.ts';
import { type Statements, USE_THE_CIB } from '../statements.ts';
import { shown } from '../written.ts';
import { type Lines, spanOf } from './lexer.ts';
import { crmshSteps, type Step, stepsOf } from './steps.ts';
import { type Expanded, Variables } from './variables.ts';

type ShellStep = Extract<Step, { kind: 'shell' }>;

const ASSIGNMENT = /^[A-Za-z_]\w*=/;
const LEADING = new Set(['if', 'then', 'else', 'elif', 'do', 'while', 'until', '!', '{']);
const DECLARING = new Set(['export', 'local', 'readonly', 'declare']);
/** Each of these runs the command among its arguments. */
const WRAPPERS = wordSet('sudo env time timeout nohup command exec ssh docker podman lxc');

const baseName = (path: string) => path.slice(path.lastIndexOf('/') + 1);
const program = ({ text }: Word) => baseName(text);

/** The number of words that `sudo` and its options take. */
function sudoLength(words: readonly Word[]): number {
  if (words[0]?.text !== 'sudo') return 0;
  let length = 1;
  while (words[length]?.text.startsWith('-')) length += words[length]?.text === '-u' ? 2 : 1;
  return length;
}

/** Strips the shell keywords before a command. */
function bare(words: readonly Word[]): readonly Word[] {
  const index = words.findIndex(({ text }) => !LEADING.has(text));
  return index < 0 ? [] : words.slice(index);
}

/** How a step changes the depth of loops. */
function nesting(step: Step): number {
  if (step.kind !== 'shell') return 0;
  if (step.words[0]?.text === 'done') return -1;
  const index = step.words.findIndex(({ text }) => text === 'while' || text === 'until' || !LEADING.has(text));
  return ['for', 'while', 'until'].includes(step.words[index]?.text ?? '') ? 1 : 0;
}

class Script {
  readonly #statements: Statements;
  readonly #variables: Variables;
  readonly #crmsh: Crmsh;
  /** The names of the files that are part of this import. */
  readonly #files: Set<string>;
  readonly #functions = new Set<string | undefined>();

  constructor(statements: Statements, files: readonly string[]) {
    this.#statements = statements;
    this.#variables = new Variables(statements);
    this.#files = new Set(files.map(baseName));
    this.#crmsh = new Crmsh(statements, (name) => this.#files.has(baseName(name)));
  }

  run(steps: Iterator<Step>, depth = 0): void {
    for (let next = steps.next(); next.done !== true; next = steps.next()) {
      const step = next.value;
      if (step.kind === 'xml') readCib(this.#statements, step.text, step.at);
      else if (step.kind === 'crmsh') this.#crmsh.run(step.words, step.at, step.level);
      else if (bare(step.words)[0]?.text === 'for') this.#loop(step, steps, depth);
      else this.#command(step);
    }
  }

  #loop(head: ShellStep, steps: Iterator<Step>, depth: number): void {
    const { at } = head;
    if (depth >= MAX_DEPTH) throw new ImportError(`the loops are nested more than ${MAX_DEPTH} deep`, USE_THE_CIB, at);
    const body: Step[] = [];
    for (let open = 1; open > 0; ) {
      const next = steps.next();
      if (next.done === true) break;
      open += nesting(next.value);
      body.push(next.value);
    }
    const [, name, keyword, ...list] = this.#variables.expand(bare(head.words));
    const known = keyword?.text === 'in' && list.length > 0 && list.every(({ unknown }) => unknown === undefined);
    this.#statements.note(at, 'for', 'not needed', 'the import reads the commands in the loop');
    // If the values are unknown, read the body once. Each command that uses the variable gets a finding.
    for (const value of known ? this.#values(list) : [undefined]) {
      for (const step of body)
        this.#statements.spend(OBJECT_STEPS * (5 + (step.kind === 'xml' ? step.text.length : step.words.length)), at);
      this.#statements.spend(OBJECT_STEPS, at);
      this.#variables.set(name?.text ?? '', value);
      this.run(body.values(), depth + 1);
    }
  }

  *#values(list: readonly Word[]): Generator<string> {
    for (const { text } of list) {
      const range = /^([\w.-]*)\{(\d{1,4})\.\.(\d{1,4})\}$/.exec(text);
      if (range === null) yield text;
      else for (let count = Number(range[2]); count <= Number(range[3]); count++) yield `${range[1]}${count}`;
    }
  }

  #assign(words: readonly Word[], at: Span): void {
    for (const word of words) {
      const [{ text, unknown } = { text: '' }] = this.#variables.expand([word], false);
      const equals = text.indexOf('=');
      if (equals > 0) this.#variables.set(text.slice(0, equals), unknown ? undefined : text.slice(equals + 1));
    }
    this.#statements.note(at, shown(words[0]?.text ?? ''), 'not needed', 'it sets a variable of the script');
  }

  #command(step: ShellStep): void {
    const statements = this.#statements;
    const { at } = step;
    statements.spend(5 * OBJECT_STEPS, at);
    const written = bare(step.words);
    const opener = step.words[0]?.text ?? '';
    if (opener === 'else' || opener === 'elif' || opener === 'case')
      statements.note(at, opener, 'differently', 'the import reads the commands of every branch: check the result');
    const start = written.findIndex(({ text }) => !ASSIGNMENT.test(text));
    if (opener === 'function') this.#functions.add(step.words[1]?.text);
    if (written.length === 0 || opener === 'case' || opener === 'function') statements.frame(at, opener);
    else if (start < 0) this.#assign(written, at);
    else if (DECLARING.has(written[0]?.text ?? '')) this.#assign(written.slice(1), at);
    else this.#program(step, this.#variables.expand(written.slice(start)));
  }

  #program(step: ShellStep, all: readonly Expanded[]): void {
    const statements = this.#statements;
    const { at } = step;
    const wrapped = all[0] !== undefined && WRAPPERS.has(program(all[0]));
    const index = wrapped ? all.findIndex((word) => program(word) === 'pcs' || program(word) === 'crm') : 0;
    const [first, ...words] = all.slice(index >= 0 ? index : sudoLength(all));
    const name = first === undefined ? ':' : program(first);
    const here = step.here && this.#hereDocument(step.here, name === 'crm');
    if (name === 'pcs') this.#checkKnown(runPcs(statements, words, at), at);
    else if (name === 'crm') {
      const changing = this.#crmsh.start(words, at, here !== undefined);
      this.#checkKnown(changing ? words : [], at);
      if (here !== undefined) this.run(crmshSteps(here));
      this.#crmsh.finish();
    } else if (this.#functions.has(name)) {
      statements.note(at, shown(name), 'not needed', 'the function’s commands are imported where they are defined');
    } else if (!this.#readWritten(step, name, words, here)) statements.note(at, shown(name), ...verdictOn(name));
  }

  /** A here-document with statements of crmsh or with a part of a CIB, for a file or for `cibadmin`. */
  #readWritten({ at, output }: ShellStep, name: string, words: readonly Word[], here: Lines | undefined): boolean {
    if (here === undefined) return false;
    const text = here.lines.join('\n');
    const adds = name === 'cibadmin' && texts(words).some((word) => /^(?:-C|--create)$/.test(word));
    if (adds && cibStart(text) !== undefined) readCib(this.#statements, text, spanOf(here, 0));
    else if (
      (name === 'cat' || name === 'tee') &&
      here.lines.some((line) => /^\s*(?:primitive|colocation|rsc_defaults) /.test(line))
    ) {
      const [file] = this.#variables.expand([{ text: output ?? words.at(-1)?.text ?? '', at }], false);
      if (file !== undefined) this.#files.add(program(file));
      this.run(crmshSteps(here));
    } else return false;
    this.#statements.note(at, name, 'not needed', 'the import reads the lines that follow');
    return true;
  }

  #hereDocument(here: NonNullable<ShellStep['here']>, forCluster: boolean): Lines {
    const lines = here.lines.map((line, index) => {
      const at = spanOf(here, index);
      this.#statements.spend(OBJECT_STEPS + line.length, at);
      if (!here.expands) return line;
      const expanded = this.#variables.expandLine(line, at);
      // `$id=` and `$role=` are words of crmsh that many scripts forget to escape.
      if (forCluster && !/^\$(?:id|role)$/.test(expanded.unknown ?? '')) this.#checkKnown([expanded], at);
      return expanded.text.replaceAll('\n', ' ');
    });
    return { ...here, lines };
  }

  #checkKnown(words: readonly Expanded[], at: Span): void {
    const unknown = words.find((word) => word.unknown !== undefined)?.unknown;
    if (unknown !== undefined)
      this.#statements.unsupported(at, unknown, 'the script does not set its value: fill it in');
  }
}

/** @param files the names of all files of the import, which the script may load. */
export function readScript(statements: Statements, file: string, text: string, files: readonly string[]): void {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the lexer marks variables with these
  const lines = text.replace(/[\x01-\x03]/g, '\uFFFD').split('\n');
  new Script(statements, files).run(stepsOf({ statements, file, lines, first: 1 }));
}

const SHELL_COMMANDS = wordSet(
  `echo printf sleep set unset cd pushd popd exit return true false : test [ [[ read wait trap shift break continue clear date
  grep egrep awk cut head tail wc sort tr less more ls pwd which logger fi done esac }`,
);
const READ_ONLY = wordSet(
  'crm_mon crm_verify crm_simulate corosync-cfgtool corosync-cmapctl corosync-quorumtool journalctl ps ping df lsblk watch',
);
const SETUP_COMMANDS = wordSet(
  `yum dnf apt apt-get zypper rpm dpkg pip subscription-manager systemctl service chkconfig update-rc.d firewall-cmd ufw iptables
  setenforce semanage setsebool restorecon chcon passwd chpasswd useradd usermod groupadd mkdir mktemp rm rmdir cp mv ln touch chmod chown
  chgrp cat tee sed vi vim nano scp rsync wget curl tar mount umount mkfs fdisk parted dd pvcreate vgcreate lvcreate vgchange lvchange
  pvs vgs lvs drbdadm modprobe sysctl ip hostname hostnamectl ssh-keygen ssh-copy-id corosync-keygen exportfs dracut reboot`,
);
const CHANGING = /^(?:cibadmin|crm_\w+|attrd_updater|stonith_admin)$/;

/** The verdict on a command that is neither `pcs` nor `crm`. */
function verdictOn(program: string): Judgement {
  if (SHELL_COMMANDS.has(program)) return ['not needed', 'it affects only the script'];
  if (READ_ONLY.has(program)) return ['not needed', 'it only displays information'];
  if (SETUP_COMMANDS.has(program.startsWith('mkfs.') ? 'mkfs' : program))
    return ['not needed', 'it prepares the machine and does not configure the cluster'];
  const what = CHANGING.test(program)
    ? `it may change the configuration, and the import does not interpret it: ${USE_THE_CIB}`
    : `the import does not recognise this line: if it changes the configuration, ${USE_THE_CIB}`;
  return ['not possible', what];
}
