/** Reports errors of standard output, such as a full disk, and what to do about lost data. */
import { getSystemErrorMessage } from 'node:util';
import { CliError, EXIT, errorText } from './exit.ts';

/** Some output has been written. */
let arrived = false;
/** What to do if the present output is lost. */
let remedy: string | undefined;

/**
 * Writes to standard output.
 * @param ifLost what to do if it cannot be written, for data that cannot be requested again.
 * @returns when it is written. If that fails, the process ends.
 */
export function writeOut(text: string, ifLost?: string): Promise<void> {
  remedy = ifLost;
  return new Promise((resolve) => {
    process.stdout.write(text, (error?: Error | null) => {
      if (error) return;
      arrived = true;
      resolve();
    });
  });
}

/** @param isDaemon a daemon continues without its output. */
export function watchOutput({ isDaemon }: { readonly isDaemon: boolean }): void {
  // standard error failed too: there is no place to report it
  process.stderr.on('error', () => {});
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (isDaemon) return;
    // the reader has closed the pipe (`holdfast events | head`)
    if (error.code === 'EPIPE' && arrived && remedy === undefined) process.exit(EXIT.ok);
    const reason =
      error.code === 'EPIPE'
        ? 'broken pipe'
        : error.errno === undefined
          ? error.message
          : getSystemErrorMessage(error.errno);
    const message = `the output could not be written: ${reason}; any changes made by the command remain in effect`;
    process.stderr.write(`${errorText(new CliError(EXIT.unwritten, message, { next: remedy }))}\n`);
    process.exit(EXIT.unwritten);
  });
}
