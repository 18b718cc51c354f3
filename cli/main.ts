/**
 * The `holdfast` executable: agent, command line and coordinator host in one. Each dynamic import is a bundle of its own
 * (scripts/packaging/bundles.ts).
 */

import { journalReads, logLine } from '../node-agent/system/index.ts';
import { VERSION } from '../node-agent/version.ts';
import { CliError, EXIT, errorText } from './exit.ts';
import { watchOutput } from './output-errors.ts';
import { compileWhenBusy, minimizeMemory, preloadAgentModules } from './v8-flags.ts';

/** The grace period for the last writes of an agent that has ended. */
const LAST_WRITES_MS = 500;

function programFor(command: string | undefined) {
  if (command === 'status') return import('./status-program.ts');
  return command === 'serve' ? import('./serve-program.ts') : import('./program.ts');
}

async function main(args: readonly string[]): Promise<number> {
  const [first, ...rest] = args;
  if (args.length === 1 && (first === '--version' || first === '-V')) {
    process.stdout.write(`${VERSION}\n`);
    return 0;
  }
  if (first === 'agent') {
    preloadAgentModules();
    minimizeMemory();
    compileWhenBusy();
    const { agentOptions, startAgent } = await import('./machine/agent.ts');
    const options = agentOptions(rest);
    if (options !== undefined) {
      const code = await startAgent(options);
      // exit even if a stop command is still running: it continues on its own, and the next agent is due
      setTimeout(() => process.exit(code), LAST_WRITES_MS).unref();
      return code;
    }
  }
  const { run } = await programFor(first);
  if (first === 'serve') minimizeMemory();
  const code = await run(args);
  // the shell waits for this process, so a hanging DNS lookup must not keep it alive
  if (first === 'complete') process.exit(code);
  return code;
}

watchOutput({ isDaemon: ['agent', 'serve'].includes(process.argv[2] ?? '') });

// Node exits with 1 after an uncaught exception and with 0 if main never settles; both are answers of `owns`
if (process.argv.includes('owns')) {
  process.exitCode = EXIT.internal;
  process.on('uncaughtExceptionMonitor', () => process.once('exit', () => (process.exitCode = EXIT.internal)));
}

main(process.argv.slice(2)).then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    // the journal takes a priority at the beginning of each line
    const forJournal = (line: string) => `<3>${logLine(line)}`;
    const report = (text: string) =>
      process.stderr.write(`${journalReads() ? text.split('\n').map(forJournal).join('\n') : text}\n`);
    if (error instanceof CliError) {
      report(errorText(error));
      process.exitCode = error.exit;
    } else {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      report(`Error: this is a bug in Holdfast, please report it.\n${text}`);
      process.exitCode = EXIT.internal;
    }
  },
);
