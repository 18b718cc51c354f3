/** `drbd resolve-split-brain`: shows this node's side of a split brain, and discards it when that is confirmed. */
import { hostname } from 'node:os';
import { type LocalReplica, type ManualReplica, manualReplica } from '../../node-agent/groups/index.ts';
import { wasPrimary } from '../../schemas/wire/replicas.ts';
import { askLocalAgent } from '../client/local.ts';
import { CliError, EXIT } from '../exit.ts';

export const DISCARD_RISK = 'discard-this-copy';

export interface ResolveOptions {
  readonly stateDir: string;
  readonly acceptRisk?: string;
  readonly keepThisCopy?: boolean;
}

/** @throws {CliError} whenever nothing was changed, with what to do. */
export async function resolveSplitBrain(
  note: (text: string) => void,
  resource: string,
  options: ResolveOptions,
  byHand: ManualReplica = manualReplica(resource),
): Promise<void> {
  const { acceptRisk, keepThisCopy } = options;
  if (acceptRisk !== undefined && (acceptRisk !== DISCARD_RISK || keepThisCopy === true))
    throw new CliError(
      EXIT.usage,
      keepThisCopy === true
        ? 'this copy is either kept or discarded'
        : `“${acceptRisk}” is not the name of the risk, which is ${DISCARD_RISK}`,
      { next: `holdfast drbd resolve-split-brain ${resource}` },
    );
  const probed = await byHand.probe();
  if ('problem' in probed) throw new CliError(EXIT.refused, probed.problem, { next: probed.next });
  const { copy } = probed;
  if (copy.peers.length > 0 && copy.peers.every(({ connection }) => connection === 'Connected'))
    throw new CliError(EXIT.refused, `${resource} is connected to all its peers: there is no split brain`, {
      lines: facts(copy),
    });
  if (keepThisCopy === true) {
    if (copy.peers.length > 0 && !copy.peers.some(({ connection }) => connection === 'StandAlone'))
      return note(`${resource} is already connecting to its peer; nothing was changed`);
    const failure = await byHand.connect();
    if (failure !== undefined) throw failed(resource, 'connect', failure);
    return note(`${resource}: reconnects, and keeps the data on ${hostname()}`);
  }
  const group = await groupHere(options.stateDir, resource);
  if (copy.role === 'Primary' || group !== undefined)
    throw new CliError(
      EXIT.refused,
      `${resource} is in use here${group === undefined ? '' : `: this node has ${group}`}; a replica cannot be discarded while its group runs`,
      {
        lines: facts(copy),
        next: `on the other machine, if its writes may be lost: holdfast drbd resolve-split-brain ${resource}; else stop the group first: holdfast group stop ${group ?? 'GROUP'}`,
      },
    );
  if (acceptRisk === undefined)
    throw new CliError(
      EXIT.unsafe,
      `everything written to ${resource} on ${hostname()} since the split would be lost`,
      {
        lines: [
          ...facts(copy),
          'To compare both replicas: holdfast why GROUP. First back up any data that you may need, from the backing disk or from the files.',
        ],
        next: `holdfast drbd resolve-split-brain ${resource} --accept-risk=${DISCARD_RISK}`,
      },
    );
  const failure = await byHand.discard();
  if (failure !== undefined) throw failed(resource, 'connect --discard-my-data', failure);
  note(
    `${resource}: the replica on ${hostname()} is discarded and resyncs from its peer as soon as they are connected`,
  );
  note(
    `Next: on the other machine, unless it connects by itself: holdfast drbd resolve-split-brain ${resource} --keep-this-copy`,
  );
}

function facts(copy: LocalReplica): string[] {
  const { role, disk, generation, peers } = copy;
  const wrote = wasPrimary(copy) === true && role !== 'Primary' ? ', was Primary when it last wrote' : '';
  const known = generation === undefined ? '' : `, generation ${generation.split(':').slice(0, 2).join(':')}`;
  return [
    `Here: ${role}, ${disk}${known}${wrote}`,
    ...peers.map(
      ({ host, connection, disk: theirs, behindKiB, splitBrain }) =>
        `Peer ${host}: ${connection}, ${theirs}${splitBrain === true ? ', split brain' : ''}${behindKiB === undefined ? '' : `, ${behindKiB} KiB written here since the split`}`,
    ),
  ];
}

/** The group of this DRBD resource, if the local agent holds its lease. */
async function groupHere(stateDir: string, resource: string): Promise<string | undefined> {
  const local = await askLocalAgent(stateDir);
  return local?.groups?.find(
    ({ phase, copies }) => phase != null && copies?.some(({ name }) => name === resource) === true,
  )?.group;
}

function failed(resource: string, what: string, lines: readonly string[]): CliError {
  return new CliError(EXIT.refused, `drbdadm ${what} ${resource} failed`, {
    lines,
    next: `drbdadm status ${resource}`,
  });
}
