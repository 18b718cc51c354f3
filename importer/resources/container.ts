/** The agents `docker` and `podman` as a `container`, and `docker-compose` as `compose`, where the meaning is the same. */
import { posix } from 'node:path';
import { pathProblem, plainPath } from '../../schemas/resources/mount-fields.ts';
import { CONTAINER_NAME } from '../../schemas/resources/workloads.ts';
import { shellLine } from '../commands.ts';
import { overUnless } from '../draft.ts';
import { IS_DEFAULT, isTrue, judgeBy, type Outcome } from '../settings.ts';
import { type AgentCall, asAgentInstead, asWorkload, carried, parameterOf, type Translation } from './translation.ts';

type Engine = 'docker' | 'podman';

const judgeContainerParameter = judgeBy('parameter', {
  'name container image run_opts run_cmd reuse query_docker_health': 'translated',
  allow_pull: (value) =>
    isTrue(value) ? ['differently', 'the image is pulled once, when you create the container'] : IS_DEFAULT,
  mount_points: ['differently', 'the directories are created once, with the container, and not at every start'],
  monitor_cmd: (value) =>
    value === '/bin/true'
      ? ['not needed', 'Holdfast monitors the state of the container']
      : ['not possible', 'Holdfast runs no command in a container; make it the container’s --health-cmd'],
  force_kill: (value) =>
    isTrue(value) ? ['not possible', 'a container gets its stop signal first; use --stop-signal=KILL'] : IS_DEFAULT,
  drop_in_dependency: ['not needed', 'it applies only to the shutdown of Pacemaker'],
});

/** Options that a `container` cannot have, matched against `run_opts`, each with the reason. */
const UNSUPPORTED_OPTIONS: readonly (readonly [pattern: RegExp, why: string, only?: Engine])[] = [
  [/ --rmi?(?:=true)? /, 'removes the container at its stop'],
  [/ --pull[= ](?:always|newer) /, 'pulls the image at every start'],
  [/ --(?:name|sig-proxy|detach-keys|preserve-fds?|cidfile)[= ]/, 'has an option that applies to each `run`'],
  [/ \/\S*[*?[]/, 'has a wildcard, which the agent expands at every start'],
  [/ --restart[= ](?!no |never )/, 'has a restart policy', 'podman'],
  [/ --(?:pod|pod-id-file|requires)[= ]|[= ]container:/, 'joins a pod or another container', 'podman'],
  [/ --cgroups[= ](?:disabled|split) | --cgroup-manager[= ]cgroupfs /, 'leaves it without a systemd scope', 'podman'],
];

/** The agents split a value at white space, and pass quotes on as characters. */
const wordsOf = (call: AgentCall, name: string) => parameterOf(call, name)?.split(/[ \t\n]+/) ?? [];

/** Removes `--detach`, which `create` rejects, and the restart policy, which would start the container without a lease. */
function createOptions(runOptions: readonly string[]): string[] {
  return runOptions.flatMap((word, index) => {
    if (/^(?:-d|--detach|--restart)(?:=|$)/.test(word) || runOptions[index - 1] === '--restart') return [];
    return /^-[ditP]+$/.test(word) ? word.replaceAll('d', '') : word;
  });
}

export function fromContainerAgent(call: AgentCall, engine: Engine): Translation {
  const keep = (why: string) => asAgentInstead(call, 'container', why);
  const deprecatedName = engine === 'docker' ? parameterOf(call, 'container') : undefined;
  const name = deprecatedName ?? parameterOf(call, 'name') ?? call.instance;
  const image = parameterOf(call, 'image');
  if (image === undefined) return keep('it names no image');
  if (name === undefined || !CONTAINER_NAME.test(name)) return keep('the container’s name is unknown; set `name`');
  const options = wordsOf(call, 'run_opts');
  const line = ` ${options.join(' ')} `;
  const unsupported = UNSUPPORTED_OPTIONS.find(([pattern, , only = engine]) => only === engine && pattern.test(line));
  if (unsupported !== undefined) return keep(`run_opts ${unsupported[1]}`);

  const isSet = (parameter: string) => isTrue(parameterOf(call, parameter));
  const judgement = overUnless(`container: ${name}`, [
    !isSet('reuse') && 'it is no longer removed at a stop, so it keeps its image version and the files that it changes',
    !isSet('query_docker_health') && 'a health check of the container now counts as a monitor',
    / --restart[= ](?!no |never )/.test(line) && 'its restart policy is removed',
  ]);
  const directories = parameterOf(call, 'mount_points')?.split(',').filter(Boolean) ?? [];
  const pull = isSet('allow_pull') ? [] : ['--pull=never'];
  const create = [`--name=${name}`, ...pull, ...createOptions(options), image, ...wordsOf(call, 'run_cmd')];
  const exists = `${shellLine([engine, 'container', 'inspect', name])} >/dev/null 2>&1`;
  const setup = {
    why: `Create the container ${name} where it does not exist. Do it only now, because the OCF agent removes a stopped container. Files and directories that the command names must exist on the node`,
    commands: [
      ...(directories.length === 0 ? [] : [shellLine(['mkdir', '-p', ...directories])]),
      `${exists} || ${shellLine([engine, 'create', ...create])}`,
    ],
  };
  const made = carried(call, { container: { name, engine } }, judgement);
  return asWorkload(call, 'container', { ...made, setup }, judgeContainerParameter);
}

const judgeComposeParameter = judgeBy('parameter', {
  'dirpath ymlfile': 'translated',
  binpath: (value): Outcome =>
    posix.basename(value) === 'docker-compose'
      ? ['differently', 'Holdfast runs `docker compose`, or else the docker-compose in its PATH']
      : ['not possible', 'Holdfast runs only Docker Compose'],
});

export function fromComposeAgent(call: AgentCall): Translation {
  const keep = (why: string) => asAgentInstead(call, 'compose', why);
  const directory = plainPath(parameterOf(call, 'dirpath') ?? '/');
  // Given the directory, Compose would also read an override file, which the agent does not.
  const file = parameterOf(call, 'ymlfile') ?? 'docker-compose.yml';
  const path = `${directory}/${file}`;
  if (directory === '/') return keep('it names no directory for the project');
  if (!/^[^/]+\.ya?ml$/.test(file)) return keep('ymlfile is not a .yml or .yaml file directly in dirpath');
  const problem = pathProblem(path);
  if (problem !== undefined) return keep(`its path ${problem}`);

  const what = `compose: ${path}; a stop keeps the containers, a start pulls and builds no images, and health checks count as a monitor`;
  const program = parameterOf(call, 'binpath') ?? 'docker-compose';
  const up = shellLine([program, '-f', file, 'up', '--no-start', '--no-recreate']);
  const setup = {
    why: `Provide the images of ${path}. The command starts nothing. Where the directory is not mounted, pull or build the images yourself`,
    commands: [`(${shellLine(['cd', directory])} && ${up})`],
  };
  const made = carried(call, { compose: path }, ['differently', what]);
  return asWorkload(call, 'compose', { ...made, setup }, judgeComposeParameter);
}
