/**
 * A Docker Compose project. Its containers are found by their labels, so a node can probe and stop them without the
 * project's files, which may be on a disk that another node has mounted.
 */
import { realpath } from 'node:fs/promises';
import type { BareOf } from '../../../schemas/resources/index.ts';
import { aborted, textOf } from '../../system/index.ts';
import { firstMissing, type IsProvided, isMissing } from '../workload/providers.ts';
import type { RuntimeContext } from '../workload/type.ts';
import { isActive, UnansweredError, type Workload } from '../workload/workload.ts';
import { type ComposeModel, ComposeProject } from './compose-project.ts';
import { docker, exists, labelled } from './docker.ts';
import { CONTAINER_SCOPES, type Container, secondsOf } from './engine.ts';

const PROJECT = 'com.docker.compose.project';
const DIRECTORY = 'com.docker.compose.project.working_dir';
const SERVICE = 'com.docker.compose.service';
const ONE_OFF = 'com.docker.compose.oneoff';

const labelOf = ({ inspected }: Container, label: string) => inspected.Config.Labels?.[label] ?? '';

export class ComposeWorkload implements Workload<Container> {
  readonly scopes = CONTAINER_SCOPES;
  readonly #path: string;
  readonly #project: ComposeProject;
  readonly #isProvided: IsProvided;
  /** The model at the last start or adoption. Later edits of the files do not concern the running project. */
  #model: ComposeModel | undefined;
  /** Compose labels a container with the directory as it was entered, or with its real path. */
  readonly #directories: Set<string>;

  constructor({ path }: BareOf<'compose'>, { command, isProvided }: RuntimeContext) {
    this.#path = path;
    this.#project = new ComposeProject(path, command);
    this.#isProvided = isProvided;
    this.#directories = new Set([this.#project.directory]);
  }

  async inspect(signal: AbortSignal): Promise<readonly Container[]> {
    if (!docker.isInstalled()) return [];
    // the directory may be missing, or on a disk that hangs
    const unlessStuck = <T>(work: Promise<T>) => Promise.race([work.catch(() => undefined), aborted(signal)]);
    const real = await unlessStuck(realpath(this.#project.directory));
    if (real !== undefined) this.#directories.add(real);
    const listed = (await labelled(DIRECTORY, signal)).filter(({ Labels }) =>
      this.#directories.has(Labels?.[DIRECTORY] ?? ''),
    );
    const inspected = await Promise.all(listed.map(({ Id }) => docker.inspect(Id, signal)));
    const containers = inspected.filter((one) => one !== undefined).toSorted((a, b) => a.name.localeCompare(b.name));
    if (containers.some(isActive)) this.#model ??= await unlessStuck(this.#project.model());
    return containers.map((one) => this.#judged(one));
  }

  /** Adds the container's role in the project. */
  #judged(container: Container): Container {
    const { unguardable: _, ...guardable } = container;
    // `compose run --rm` is the usual one-off, and never needs a restart
    if (labelOf(container, ONE_OFF) === 'True') return { ...guardable, optional: true };
    const service = this.#model?.services.get(labelOf(container, SERVICE));
    if (service === undefined && (this.#model !== undefined || !isActive(container)))
      return { ...container, optional: true };
    const { Status, ExitCode } = container.inspected.State;
    if (Status !== 'exited' || ExitCode !== 0) return container;
    if (service?.isJob === true) return { ...container, state: 'completed' };
    return { ...container, detail: `${container.detail}; if it is a job, give it restart: "no"` };
  }

  async missing(containers: readonly Container[], signal: AbortSignal): Promise<string | undefined> {
    if (!docker.isInstalled()) return 'Docker is not installed on this node';
    const problem = await docker.problem(signal);
    if (problem !== undefined) return problem;
    if (await isMissing(this.#path))
      return this.#isProvided(this.#path) ? undefined : `${this.#path} does not exist on this node`;
    const model = await this.#project.model().catch((error: unknown) => {
      if (error instanceof UnansweredError) throw error;
      return `Compose cannot read ${this.#path}: ${textOf(error)}`;
    });
    if (typeof model === 'string') return model;
    return (await this.#nameConflict(model, containers, signal)) ?? (await this.#missingPart(model, signal));
  }

  /** The project's name selects its containers and volumes. */
  async #nameConflict({ name }: ComposeModel, own: readonly Container[], signal: AbortSignal) {
    const other = own.map((one) => labelOf(one, PROJECT)).find((project) => project !== name);
    if (other !== undefined)
      return `${this.#path} is the Compose project ${name}, but has containers of project ${other}, whose volumes a start would not use; set COMPOSE_PROJECT_NAME=${other} in its .env, or remove them`;
    const elsewhere = (await labelled(`${PROJECT}=${name}`, signal))
      .map(({ Labels }) => Labels?.[DIRECTORY] ?? '')
      .find((directory) => !this.#directories.has(directory));
    if (elsewhere === undefined) return undefined;
    return `the Compose project ${name} has containers from ${elsewhere || 'another directory'}; remove them, or set another COMPOSE_PROJECT_NAME in ${this.#project.directory}/.env`;
  }

  async #missingPart({ services, externals, binds }: ComposeModel, signal: AbortSignal): Promise<string | undefined> {
    for (const [service, { image }] of services)
      if (!(await exists('image', image, signal)))
        return `the image ${image} of service ${service} is not on this node; pull or build it in ${this.#project.directory}`;
    for (const { what, name } of externals)
      if (!(await exists(what, name, signal)))
        return `the external ${what} ${name} does not exist on this node; docker ${what} create ${name}`;
    const path = await firstMissing(binds, this.#isProvided);
    return path === undefined ? undefined : `the project mounts ${path}, which does not exist on this node`;
  }

  disableAutostart({ id }: Container, signal: AbortSignal): Promise<void> {
    return docker.disableRestart(id, signal);
  }

  /** Applies changed files and images, unless a part of the project runs already. */
  async create(containers: readonly Container[], signal: AbortSignal): Promise<void> {
    if (await isMissing(this.#path)) throw new Error(`${this.#path} does not exist on this node`);
    this.#model = await this.#project.model();
    await this.#project.up(['--no-start', ...(containers.some(isActive) ? ['--no-recreate'] : [])], signal);
  }

  async launch(containers: readonly Container[], signal: AbortSignal): Promise<void> {
    // Compose would create and start a container that the guard does not know
    const model = await this.#project.model();
    const created = new Set(containers.flatMap((one) => (one.optional === true ? [] : labelOf(one, SERVICE))));
    const absent = [...model.services.keys()].find((service) => !created.has(service));
    if (absent !== undefined) throw new Error(`Compose has created no container for service ${absent}`);
    await this.#project.up(['--detach', '--no-recreate'], signal).catch((error: unknown) => {
      // Compose also gives up while Docker still has its requests
      throw new UnansweredError(textOf(error), { cause: error });
    });
  }

  async stop(containers: readonly Container[], graceMs: number | undefined, signal: AbortSignal): Promise<void> {
    const [first] = containers;
    if (graceMs !== 0 && first !== undefined) {
      const timeout = graceMs === undefined ? [] : ['--timeout', secondsOf(graceMs)];
      // Compose knows the order. Without its files, the containers stop together.
      await this.#project
        .run(['--project-name', labelOf(first, PROJECT), 'stop', ...timeout], signal)
        .catch(() => undefined);
    }
    await Promise.all(containers.map(({ id }) => docker.stop(id, graceMs, signal)));
  }
}
