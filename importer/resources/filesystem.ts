/** `Filesystem` as a `mount`, or as the agent where a `mount` cannot do the same. */
import { devicePath, mountLine, mountProblems, plainPath } from '../../schemas/resources/mount-fields.ts';
import { byValue, isTrue, judgeBy } from '../settings.ts';
import {
  type AgentCall,
  asAgent,
  carried,
  impossible,
  parameterOf,
  type Translation,
  withParameters,
} from './translation.ts';

const CLUSTER_FILE_SYSTEMS = new Set(['gfs', 'gfs2', 'ocfs2']);
const KILLS = 'an unmount always kills the processes that use the mount';

const judgeParameter = judgeBy('parameter of Filesystem', {
  'device directory fstype options': 'translated',
  run_fsck: byValue({
    force: ['differently', 'it is checked only when it is not clean'],
    no: ['over', 'fsck: never'],
    auto: ['over', 'fsck: auto'],
  }),
  force_unmount: (value) => [isTrue(value) || value === 'safe' ? 'not needed' : 'differently', KILLS],
  fast_stop: ['not needed', KILLS],
  'term_signals kill_signals signal_delay': ['differently', `${KILLS}, with fixed signals`],
  statusfile_prefix: ['not needed', 'only a monitor with OCF_CHECK_LEVEL=20 reads it, and its `check` keeps it'],
  force_clones: ['not needed', 'it applies only to a cloned file system'],
});

/** Converts `-U 1234`, `-L data` and `UUID=1234` to paths below /dev/disk. */
function deviceOf(written: string): string {
  const [, flag, value] = /^(-U|--uuid|-L|--label)[ =]*(\S+)$/.exec(written) ?? [];
  const tagged = flag === undefined ? written : `${/^-(?:U|-uuid)/.test(flag) ? 'UUID' : 'LABEL'}=${value}`;
  return plainPath(devicePath(tagged));
}

export function fromFilesystemAgent(call: AgentCall): Translation {
  const [device, directory, fstype] = ['device', 'directory', 'fstype'].map((name) => parameterOf(call, name));
  if (device === undefined || directory === undefined)
    return impossible(call, 'it names no device or no directory: write a `mount` for it');
  if (CLUSTER_FILE_SYSTEMS.has(fstype ?? ''))
    return impossible(
      call,
      `${fstype} needs a lock manager and its fencing: keep Pacemaker for it, or change to ext4 or xfs on one node at a time`,
    );
  if (fstype === undefined || fstype === 'auto')
    return asAgent(call, 'it has no fstype; add the type that `blkid` prints to get a native `mount`');

  const options = (parameterOf(call, 'options') ?? '')
    .split(',')
    .filter((option) => option !== '' && option !== 'defaults')
    .join(',');
  const fields = { device: deviceOf(device), directory: plainPath(directory), fstype, ...(options && { options }) };
  const [problem] = mountProblems(fields);
  if (problem !== undefined) {
    const why = {
      device: `${device} is not a block device`,
      directory: `a \`mount\` cannot be at ${directory}`,
      fstype: `a \`mount\` cannot be ${fstype}`,
      options: 'a `mount` does not take these options',
    }[problem.part];
    return asAgent(call, `${why}, so the agent mounts it, and the guard cannot unmount it`);
  }

  const fsck = parameterOf(call, 'run_fsck');
  const mount = fsck === 'no' ? { ...fields, fsck: 'never' as const } : mountLine(fields);
  return withParameters(carried(call, { mount }, ['over', `mount: ${mountLine(fields)}`]), call, judgeParameter);
}
