/** The message of a failed test: the timeline of its seed, and the command that replays it. */
import { type StormOptions, storm } from './storm.ts';

export async function explain(options: StormOptions): Promise<string> {
  const { violation, timeline } = await storm({ ...options, record: true });
  return `${timeline}\nseed ${options.seed}: ${violation ?? 'no violation'}\nreplay it: ${replayCommand(options)}`;
}

export function replayCommand(options: StormOptions, mutant?: string): string {
  const { seed, only, edited, database, power, workloads, autoLease } = options;
  const feature = (name: string, isOn: boolean | undefined) =>
    isOn === undefined ? [] : [isOn ? `--${name}` : `--no-${name}`];
  return [
    `npm run sim -- --seed ${seed}`,
    ...(edited === true ? ['--edited'] : []),
    ...(database === true ? ['--database'] : []),
    ...feature('power', power),
    ...feature('workloads', workloads),
    ...feature('auto-lease', autoLease),
    ...(only === undefined ? [] : [`--only ${only.join(',')}`]),
    ...(mutant === undefined ? [] : [`--mutant ${mutant}`]),
  ].join(' ');
}
