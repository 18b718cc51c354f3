import { stripVTControlCharacters } from 'node:util';

/** The journal fields of a log line. */
export interface LogFields {
  /** The group's name as the node knows it. */
  readonly group?: string | undefined;
  readonly resource?: string | undefined;
  /** The kind of the logged event. */
  readonly event?: string | undefined;
}

/** Messages for the operator, one line each. */
export interface Log {
  info(message: string, about?: LogFields): void;
  warn(message: string, about?: LogFields): void;
}

export const silent: Log = { info: () => undefined, warn: () => undefined };

/** A log that adds these fields to every line. */
export const withLogFields = (log: Log, about: LogFields): Log => ({
  info: (message, more) => log.info(message, { ...about, ...more }),
  warn: (message, more) => log.warn(message, { ...about, ...more }),
});

/** Makes one line without control characters: journalctl hides messages that have any, and terminals obey them. */
export function logLine(message: string): string {
  return (
    stripVTControlCharacters(message)
      .trimEnd()
      // progress bars use carriage returns: each of their states becomes a line; lines that were joined before keep one separator
      .replaceAll(/\s*[\r\n]\s*(?:\| )?/g, ' | ')
      .replaceAll('\t', ' ')
      // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what is taken out here
      .replaceAll(/[\u0000-\u001f\u007f-\u009f]/g, '?')
  );
}
