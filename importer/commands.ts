/** Command lines for the policy's scripts and for generated units. */
import { shellWord } from '../schemas/phrases.ts';

export const shellLine = (words: readonly string[]): string => words.map(shellWord).join(' ');

/** Splits at unquoted whitespace and removes the quotes, as a shell does. Expands nothing. */
export function splitWords(text: string): string[] {
  const words: string[] = [];
  let word: string | undefined;
  let quote = '';
  for (let index = 0; index < text.length; index++) {
    const char = text.charAt(index);
    const next = text.charAt(index + 1);
    if (char === '\\' && quote !== "'" && (quote === '' || '"\\$`\n'.includes(next))) {
      index++;
      if (next !== '\n') word = (word ?? '') + next;
    } else if (char === quote) quote = '';
    else if (quote !== '') word += char;
    else if (char === '"' || char === "'") [quote, word] = [char, word ?? ''];
    else if (!' \t\r\n'.includes(char)) word = (word ?? '') + char;
    else if (word !== undefined) {
      words.push(word);
      word = undefined;
    }
  }
  return word === undefined ? words : [...words, word];
}

/** A command for `ExecStart=`, where systemd would expand `%` and `$` (systemd.service(5), "Command lines"). */
export function unitLine(words: readonly string[]): string {
  const quoted = words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : JSON.stringify(word)));
  return quoted.join(' ').replace(/[%$]/g, '$&$&');
}

export const unitPath = (unit: string): string => `/etc/systemd/system/${unit}.service`;

export interface Oneshot {
  readonly description: string;
  /** Commands from `unitLine`. A leading `-` makes systemd ignore a failure. */
  readonly start: readonly string[];
  readonly stop: readonly string[];
  /** Adds an `[Install]` section, so that the unit can be enabled. */
  readonly atBoot?: boolean;
}

/** A `Type=oneshot` unit that stays active between its start and stop commands. */
export function oneshotUnit({ description, start, stop, atBoot = false }: Oneshot): string {
  return [
    '[Unit]',
    `Description=${description.replace(/[^\w ,.:/@-]/g, '_')}`,
    ...(atBoot ? ['After=network-online.target', 'Wants=network-online.target', 'Before=holdfast.service'] : []),
    '',
    '[Service]',
    'Type=oneshot',
    'RemainAfterExit=yes',
    ...start.map((line) => `ExecStart=${line}`),
    ...stop.map((line) => `ExecStop=${line}`),
    ...(atBoot ? ['', '[Install]', 'WantedBy=multi-user.target'] : []),
    '',
  ].join('\n');
}
