/** The message of a failed test: the timeline of its seed, and the command that replays it. */
import { type StormOptions, storm } from './storm.ts';

export async function explain(options: StormOptions): Promise<string> {
  const { violation, timeline } = await storm({ ...options, record: true });
  const layout = options.edited === true ? ' --edited' : options.database === true ? ' --database' : '';
  const only = options.only === undefined ? '' : ` --only ${options.only.join(',')}`;
  const power = options.power === undefined ? '' : options.power ? ' --power' : ' --no-power';
  const workloads = options.workloads === undefined ? '' : options.workloads ? ' --workloads' : ' --no-workloads';
  return `${timeline}\nseed ${options.seed}: ${violation ?? 'no violation'}\nreplay it: npm run sim -- --seed ${options.seed}${layout}${power}${workloads}${only}`;
}
