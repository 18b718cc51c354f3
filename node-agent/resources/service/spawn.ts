/** systemd's exit codes for a process that it could not spawn. Source: systemd.exec(5), "Process exit codes". */
import { shellWord } from '../../system/index.ts';
import type { Severity } from '../resource.ts';

/** By exit code: systemd's name for the step, the problem, and the fix. */
const STEPS: Readonly<Record<number, readonly [step: string, what: string, fix: string]>> = {
  200: ['CHDIR', 'its working directory is not there, or may not be entered', 'create it, or fix WorkingDirectory='],
  201: ['NICE', 'its priority could not be set', 'check Nice='],
  203: ['EXEC', 'the program is not there, or cannot be executed', 'install it, or fix the path in ExecStart='],
  205: ['LIMITS', 'its limits could not be set', 'check its Limit…= settings'],
  206: ['OOM_ADJUST', 'its OOM score could not be set', 'check OOMScoreAdjust='],
  208: ['STDIN', 'its standard input could not be opened', 'check StandardInput='],
  209: ['STDOUT', 'its standard output could not be opened', 'create the directory that StandardOutput= names'],
  210: ['CHROOT', 'its root directory could not be entered', 'check RootDirectory= and RootImage='],
  214: ['SETSCHEDULER', 'its CPU scheduling could not be set', 'check CPUSchedulingPolicy='],
  215: ['CPUAFFINITY', 'it could not be bound to its processors', 'check CPUAffinity='],
  216: ['GROUP', 'its group does not exist here', 'create it, or fix Group= and SupplementaryGroups='],
  217: ['USER', 'its user does not exist here', 'create it, or fix User='],
  218: ['CAPABILITIES', 'its capabilities could not be set', 'check AmbientCapabilities= and CapabilityBoundingSet='],
  222: ['STDERR', 'its standard error could not be opened', 'create the directory that StandardError= names'],
  224: ['PAM', 'its PAM session could not be set up', 'check PAMName='],
  225: ['NETWORK', 'its network namespace could not be set up', 'check PrivateNetwork= and NetworkNamespacePath='],
  226: [
    'NAMESPACE',
    'its view of the file system could not be set up: most often a directory that it names is not there',
    'create what ReadWritePaths=, BindPaths= and the like name, or put "-" in front of it',
  ],
  228: ['SECCOMP', 'its filter of system calls could not be set', 'check SystemCallFilter='],
  229: ['SELINUX_CONTEXT', 'its SELinux context could not be set', 'check SELinuxContext='],
  231: ['APPARMOR_PROFILE', 'its AppArmor profile could not be set', 'load it, or fix AppArmorProfile='],
  233: ['RUNTIME_DIRECTORY', 'its directory below /run could not be made', 'check RuntimeDirectory='],
  238: ['STATE_DIRECTORY', 'its directory below /var/lib could not be made', 'check StateDirectory='],
  239: ['CACHE_DIRECTORY', 'its directory below /var/cache could not be made', 'check CacheDirectory='],
  240: ['LOGS_DIRECTORY', 'its directory below /var/log could not be made', 'check LogsDirectory='],
  241: ['CONFIGURATION_DIRECTORY', 'its directory below /etc could not be made', 'check ConfigurationDirectory='],
  242: ['NUMA_POLICY', 'its NUMA policy could not be set', 'check NUMAPolicy='],
  243: ['CREDENTIALS', 'its credentials could not be read', 'create the file that LoadCredential= names'],
};

/** Explains a spawn failure. It is `hard`: this node's files are wrong, and a local restart cannot fix that. */
export function spawnFailure(
  unit: string,
  code: number,
  program?: string,
): { readonly severity: Severity; readonly reason: string } | undefined {
  const known = STEPS[code];
  if (known === undefined) return undefined;
  const [step, what, fix] = known;
  const of = program === undefined ? '' : ` of ${program}`;
  return { severity: 'hard', reason: `${what} (${code}/${step}${of}); ${fix}: systemctl cat ${shellWord(unit)}` };
}
