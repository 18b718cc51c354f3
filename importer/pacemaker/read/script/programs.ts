/** What the import knows about programs other than `pcs` and `crm`. */
import { keywordMap, wordSet } from '../../../collections.ts';
import type { Judgement } from '../../../draft.ts';
import type { Word } from '../../../source.ts';
import { baseName } from '../changes.ts';
import { USE_THE_CIB } from '../statements.ts';

const SHELL_COMMANDS = wordSet(
  `echo printf sleep set unset cd pushd popd exit logout return true false : test [ [[ read let getopts wait shift break continue
  clear date grep egrep awk cut head tail wc sort tr less more ls pwd which yes type logger`,
);
const READ_ONLY = wordSet(
  'crm_mon crm_verify crm_simulate corosync-cfgtool corosync-cmapctl corosync-quorumtool journalctl ps ping df lsblk',
);
const SETUP_COMMANDS = wordSet(
  `yum dnf apt apt-get zypper rpm dpkg pip subscription-manager systemctl service chkconfig update-rc.d firewall-cmd ufw iptables
  setenforce semanage setsebool restorecon chcon passwd chpasswd useradd usermod groupadd mkdir mktemp rm rmdir install cp mv ln touch chmod chown
  chgrp cat tee sed vi vim nano scp rsync wget curl tar mount umount mkfs fdisk parted dd pvcreate vgcreate lvcreate vgchange lvchange
  pvs vgs lvs drbdadm modprobe sysctl ip hostname hostnamectl ssh-keygen ssh-copy-id corosync-keygen exportfs dracut reboot`,
);
const CHANGING = /^(?:cibadmin|crm_\w+|attrd_updater|stonith_admin)$/;

const INDIRECT = wordSet('eval source . xargs trap alias sh bash su ssh');

export function verdictOn(program: string): Judgement {
  if (SHELL_COMMANDS.has(program)) return ['not needed', 'it affects only the script'];
  if (READ_ONLY.has(program)) return ['not needed', 'it only displays information'];
  if (SETUP_COMMANDS.has(program.startsWith('mkfs.') ? 'mkfs' : program))
    return ['not needed', 'it prepares the machine and does not configure the cluster'];
  if (INDIRECT.has(program))
    return ['not possible', `the import does not read the commands that it runs: write them out, or ${USE_THE_CIB}`];
  const what = CHANGING.test(program)
    ? `it may change the configuration, and the import does not interpret it: ${USE_THE_CIB}`
    : `the import does not recognise this line: if it changes the configuration, ${USE_THE_CIB}`;
  return ['not possible', what];
}

/** True if the command is run for its effect, so that a following `&&` is error handling and not a test. */
export function isAction(program: string, [verb = '']: readonly string[]): boolean {
  if (program === 'systemctl') return /^(?:start|restart|stop|enable|disable|daemon-reload)$/.test(verb);
  return /^(?:true|:|cd|echo|printf|sleep|mkdir|cp|mv|rm|touch|chmod|chown|apt-get)$/.test(program);
}

/** Whether the command succeeds, if its words alone decide that. */
export function succeeds(program: string, words: readonly string[]): boolean | undefined {
  if (/^(?:true|:|false)$/.test(program)) return program !== 'false';
  if (!/^(?:test|\[\[?)$/.test(program) || words.some((word) => /[$*?[]/.test(word))) return undefined;
  // An unquoted empty variable leaves no word.
  if (program === '[[' && /^-[nz] ]]$/.test(words.join(' '))) return words[0] === '-z';
  const operands = program === 'test' ? words : words.slice(0, -1);
  const [first = '', second = '', third] = operands;
  if (operands.length === 2 && /^-[nz]$/.test(first)) return (second === '') === (first === '-z');
  if (operands.length !== 3) return undefined;
  if (/^[!=]?=$/.test(second)) return (first === third) === (second !== '!=');
  const difference = Number(first) - Number(third);
  if (!/^-(?:eq|ne)$/.test(second) || Number.isNaN(difference)) return undefined;
  return (difference === 0) === (second === '-eq');
}

export const editsFiles = (program: string) => /^(?:sed|vim?|nano|tee|cp|mv|scp|rsync|wget|curl)$/.test(program);

interface Wrapper {
  /** Words before the command that stand alone, and options that take a value. */
  readonly plain?: RegExp;
  readonly valued?: RegExp;
  /** True if a host or container precedes the command. */
  readonly isRemote?: true;
}

/** Programs that run the rest of their arguments as one command. */
const WRAPPERS = keywordMap<Wrapper>({
  sudo: { plain: /^-[EHnSis]+$/, valued: /^-[ug]$/ },
  'env nohup command exec time': {},
  timeout: { plain: /^\d+[smh]?$/, valued: /^-[ks]$/ },
  watch: { plain: /^-(?:d|n[\d.]+)$/, valued: /^-n$/ },
  ssh: { plain: /^-(?:[46AnqTt]+|o.+)$/, valued: /^-[Filop]$/, isRemote: true },
  'docker podman lxc': { plain: /^(?:exec|-[it]+)$/, valued: /^-u$/, isRemote: true },
});

export const isAssignment = ({ text }: Word) => /^[A-Za-z_]\w*(?:\[.*\])?\+?=/.test(text);

/** Strips wrappers and environment variables from a command. A wrapper with an unknown option stays. */
export function unwrap<Given extends Word>(all: readonly Given[]) {
  const environment: Given[] = [];
  const wrappers: string[] = [];
  let host: string | undefined;
  let start = 0;
  for (let word = all[0]; word !== undefined; word = all[start]) {
    if (isAssignment(word)) {
      environment.push(word);
      start++;
      continue;
    }
    const name = baseName(word.text);
    const wrapper = WRAPPERS.get(name);
    if (wrapper === undefined || wrappers.includes(name)) break;
    let index = start + 1;
    const next = () => all[index]?.text ?? '-';
    while (wrapper.plain?.test(next()) || wrapper.valued?.test(next())) index += wrapper.valued?.test(next()) ? 2 : 1;
    if (wrapper.isRemote && !next().startsWith('-')) host = all[index++]?.text.replace(/^.*@/, '');
    if (next() === '--') index++;
    // The remote shell splits and expands the words again.
    const isReparsed = name === 'ssh' && all.slice(index).some(({ text }) => /[\s;&|<>()`'"\\$]/.test(text));
    if (isReparsed || next().startsWith('-')) break;
    wrappers.push(name);
    start = index;
  }
  return { words: all.slice(start), environment, wrappers, host };
}
