/** Command lines for the policy's scripts and for generated units. */
import { shellWord } from '../node-agent/system/index.ts';

export const shellLine = (words: readonly string[]): string => words.map(shellWord).join(' ');

/** Splits at blanks outside quotes and removes the quotes, as a shell does. It expands nothing. */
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
  /** Made by `unitLine`. With `-` in front a command may fail. */
  readonly start: readonly string[];
  readonly stop: readonly string[];
  /** It may be enabled at boot. */
  readonly atBoot?: boolean;
}

/** A unit that sets something up and takes it away again. */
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
