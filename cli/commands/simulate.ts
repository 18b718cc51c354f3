/** `simulate`: forecasts each single failure, or a given combination of failures, actions and a document. */
import { EXIT } from '../exit.ts';
import { append } from '../options.ts';
import { print, type Register, type Setting } from '../setting.ts';
import { failuresText, simulationText } from '../text/simulation.ts';
import { type Accepting, explainingRefusal, riskOption } from './apply.ts';
import { connectFor } from './config.ts';
import { readDocument } from './document-file.ts';

interface SimulateOptions extends Accepting {
  readonly down: string[];
  readonly drain: string[];
  readonly standby: string[];
  readonly move: Moved[];
  readonly stop: string[];
  readonly coordinatorDown: boolean;
  readonly document?: string;
}

interface Moved {
  readonly group: string;
  readonly to?: string;
}

/** `simulate` without options. */
async function eachFailure(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listFailures');
  print(setting, sent, failuresText(value, setting.io));
  const isDown = value.failures.some(({ groups }) => Object.values(groups).some(({ how }) => how === 'down'));
  if (isDown) setting.io.exit.code = EXIT.wouldBeDown;
}

async function simulate(setting: Setting, options: SimulateOptions): Promise<void> {
  const { down, move, stop, coordinatorDown, acceptRisk } = options;
  const standby = [...options.drain, ...options.standby];
  const assumesNothing = [down, standby, move, stop].every(({ length }) => length === 0) && !coordinatorDown;
  if (assumesNothing && options.document === undefined) return await eachFailure(setting);
  const document = options.document === undefined ? undefined : await readDocument(setting, options.document);
  const client = document === undefined ? await setting.connect() : await connectFor(setting, document);
  const ask = () =>
    client.call('simulate', {
      body: {
        down,
        standby,
        // omitted if empty, because older coordinators reject these keys
        ...(move.length === 0 ? {} : { move }),
        ...(stop.length === 0 ? {} : { stop }),
        coordinatorDown,
        document: document?.text,
        acceptRisk,
      },
      advice: {
        unreachable: 'check the URL and the network: simulations run on the coordinator',
        unknown: 'nothing was changed; ask again',
      },
    });
  const { value, sent } = await (document === undefined ? ask() : explainingRefusal(document, ask));
  print(setting, sent, simulationText(value, setting.io));
  if (value.down.length > 0) setting.io.exit.code = EXIT.wouldBeDown;
}

function moved(text: string, before: readonly Moved[]): readonly Moved[] {
  const at = text.indexOf('=');
  return [...before, at === -1 ? { group: text } : { group: text.slice(0, at), to: text.slice(at + 1) }];
}

export const registerSimulate: Register = (program, action) => {
  program
    .command('simulate')
    .option('--down <node>', 'this node loses power; may be given several times', append, [])
    .option('--drain <node>', 'this node is drained; may be given several times', append, [])
    .option('--standby <node>', 'the same as --drain', append, [])
    .option('--move <group>', 'this group is moved; GROUP=NODE: to this node; may be given several times', moved, [])
    .option('--stop <group>', 'this group is stopped; may be given several times', append, [])
    .option('--coordinator-down', 'the coordinator fails and stays down, after the actions have taken effect', false)
    .option('--document <file>', 'this document is applied; - is standard input')
    .addOption(riskOption())
    .description('Predict the combined effect on each group; without options, of each single failure; changes nothing')
    .epilogue(
      'Exit codes: 0 everything would be served; 3 something would be down; 1 or more than 3: no result.' +
        '\n\nExamples: holdfast simulate' +
        '\n          holdfast simulate --down alice' +
        '\n          holdfast simulate --move web=bob --stop db' +
        '\n          holdfast simulate --document shop.yaml --drain bob',
    )
    .action(action(simulate));
};
