/** A Docker Compose project. */
import { basename, resolve } from 'node:path';
import * as z from 'zod';
import type { BareOf } from '../../../schemas/resources/index.ts';
import { aborted, textOf } from '../../system/index.ts';
import type { Note } from '../workload/machine.ts';
import { firstMissing, isMissing } from '../workload/providers.ts';
import type { RuntimeContext } from '../workload/type.ts';
import { type Instance, isActive, UnansweredError, type Workload } from '../workload/workload.ts';
import { ComposeMembers, DIRECTORY, filesOf, ONE_OFF, PROJECT, SERVICE } from './compose-members.ts';
import type { ComposeModel } from './compose-model.ts';
import { ComposeProject, UnreadableError } from './compose-project.ts';
import { docker, exists } from './docker.ts';
import { CONTAINER_SCOPES, type Container } from './engine.ts';

/** A container, or the placeholder for a service that has none. */
type Member = Instance & Partial<Pick<Container, 'inspected'>>;

/** By service of the last start or adoption: true for a job. Later edits of the files do not concern a running project. */
const rolesSchema = z.record(z.string(), z.boolean());
type Roles = z.infer<typeof rolesSchema>;

const labelOf = ({ inspected }: Member, label: string) => inspected?.Config.Labels?.[label] ?? '';

export class ComposeWorkload implements Workload<Member> {
  readonly scopes = CONTAINER_SCOPES;
  readonly #path: string;
  readonly #context: RuntimeContext;
  readonly #project: ComposeProject;
  readonly #members: ComposeMembers;
  readonly #savedRoles: Note;
  /** From the first phase of a start until its end. The roles must last, although nothing runs yet. */
  #isCreated = false;

  constructor({ path }: BareOf<'compose'>, context: RuntimeContext) {
    this.#path = path;
    this.#context = context;
    this.#project = new ComposeProject(path, context.command);
    this.#members = new ComposeMembers(this.#project, context.noteOf(`identity ${path}`));
    this.#savedRoles = context.noteOf('roles');
  }

  async inspect(signal: AbortSignal): Promise<readonly Member[]> {
    if (!docker.isInstalled()) return [];
    const { own } = await this.#members.list(signal);
    // each `compose run` leaves a container behind
    const listed = own.filter(({ Labels, State }) => Labels?.[ONE_OFF] !== 'True' || State !== 'exited');
    const inspected = await Promise.all(listed.map(({ Id }) => docker.inspect(Id, signal)));
    const containers = inspected.filter((one) => one !== undefined).toSorted((a, b) => a.name.localeCompare(b.name));
    if (containers.some(isActive) && this.#roles === undefined) {
      const model = await Promise.race([this.#project.model().catch(() => undefined), aborted(signal)]);
      if (model !== undefined) this.#saveRoles(model);
    }
    const roles = this.#roles;
    // the next start or adoption saves new roles
    if (!containers.some(isActive) && !this.#isCreated) this.#savedRoles.write(null);
    const absent = withoutContainer(containers, roles).filter((service) => roles?.[service] === false);
    const placeholder = { id: '', life: '', state: 'stopped', detail: 'has no container', autostart: false } as const;
    return [
      ...containers.map((one) => withRole(one, roles)),
      ...absent.map((service) => ({ ...placeholder, name: `service ${service}` })),
    ];
  }

  get #roles(): Roles | undefined {
    return rolesSchema.safeParse(this.#savedRoles.read()).data;
  }

  #saveRoles({ name, services }: ComposeModel): void {
    this.#members.add('names', name);
    this.#savedRoles.write(Object.fromEntries([...services].map(([service, { isJob }]) => [service, isJob])));
  }

  async missing(_: readonly Member[], signal: AbortSignal, isStart: boolean): Promise<string | undefined> {
    const { isProvided } = this.#context;
    if (!docker.isInstalled()) return 'Docker is not installed on this node';
    const problem = await docker.problem(signal);
    if (problem !== undefined) return problem;
    const model = await this.#project.model({ fresh: isStart }).catch((error: unknown) => {
      if (error instanceof UnansweredError) throw error;
      if (error instanceof UnreadableError) return error;
      return new UnreadableError(`Compose cannot read ${this.#path}: ${textOf(error)}`);
    });
    if (model instanceof UnreadableError) return !isStart && model.missing.some(isProvided) ? undefined : model.message;
    this.#members.add('names', model.name);
    return (await this.#conflict(model, signal)) ?? (await this.#missingPart(model, signal));
  }

  /** Finds containers that a start would replace with different ones, and so cut off from their data. */
  async #conflict({ name }: ComposeModel, signal: AbortSignal): Promise<string | undefined> {
    const inEnv = `in ${this.#project.directory}/.env`;
    const used = (await this.#project.files()).map((file) => basename(file));
    const { own, others } = await this.#members.list(signal);
    for (const { Names, Labels } of own.filter((one) => one.Labels?.[ONE_OFF] !== 'True')) {
      const container = `container ${Names[0]?.slice(1)}`;
      const project = Labels?.[PROJECT];
      if (project !== name)
        return `${container} belongs to the Compose project ${project}, and a start would use the volumes of project ${name}; set COMPOSE_PROJECT_NAME=${project} ${inEnv}, or remove the container`;
      const files = filesOf(Labels);
      for (const file of files.filter((path) => !used.includes(basename(path))))
        if (!(await isMissing(resolve(Labels?.[DIRECTORY] ?? '', file))))
          return `${container} was created with ${file}, which a start would not use; name the directory in the document and set COMPOSE_FILE=${files.join(':')} ${inEnv}, or remove the container`;
    }
    const other = others.find(({ Labels }) => Labels?.[PROJECT] === name);
    if (other === undefined) return undefined;
    return `container ${other.Names[0]?.slice(1)} belongs to another Compose project named ${name}, from ${filesOf(other.Labels).join(', ')}; remove it, or set another COMPOSE_PROJECT_NAME ${inEnv}`;
  }

  async #missingPart({ services, externals, paths }: ComposeModel, signal: AbortSignal): Promise<string | undefined> {
    for (const [service, { images }] of services)
      if (!(await Promise.all(images.map((image) => exists('image', image, signal)))).includes(true))
        return `the image ${images[0]} of service ${service} is not on this node; pull or build it in ${this.#project.directory}`;
    for (const { what, name } of externals)
      if (!(await exists(what, name, signal)))
        return `the external ${what} ${name} does not exist on this node; docker ${what} create ${name}`;
    const path = await firstMissing(paths, this.#context.isProvided);
    return path === undefined ? undefined : `${this.#path} mounts ${path}, which does not exist on this node`;
  }

  disableAutostart({ id }: Member, signal: AbortSignal): Promise<void> {
    return docker.disableRestart(id, signal);
  }

  /** Applies changed files and images, unless a part of the project runs already. */
  async create(members: readonly Member[], signal: AbortSignal): Promise<void> {
    const model = await this.#project.model();
    this.#isCreated = true;
    this.#saveRoles(model);
    await this.#project.create(model, members.some(isActive) ? ['--no-recreate'] : [], signal);
  }

  async launch(members: readonly Member[], signal: AbortSignal): Promise<void> {
    // Compose would create and start a container that the guard does not know
    const { services } = await this.#project.model();
    const required = members.filter(({ optional }) => optional !== true);
    const [absent] = withoutContainer(required, Object.fromEntries(services));
    if (absent !== undefined) throw new Error(`Compose has created no container for service ${absent}`);
    await this.#project.up(['--detach', '--no-recreate'], signal).catch(async (error: unknown) => {
      // Compose also gives up while Docker still has its requests. An inspection waits for a start that is under way.
      await Promise.all(required.flatMap(({ id }) => (id === '' ? [] : docker.inspect(id, signal))));
      throw error;
    });
  }

  afterStart(): void {
    this.#isCreated = false;
  }

  /** Each container gets its own `stop_grace_period`: with the whole timeout, the first could use up the time of the last. */
  async stop(members: readonly Member[], graceMs: number | undefined, signal: AbortSignal): Promise<void> {
    const [first] = members;
    // Compose knows the order. Without its files, the containers stop together.
    if (graceMs !== 0 && first !== undefined)
      await this.#project.run(['--project-name', labelOf(first, PROJECT), 'stop'], signal).catch(() => undefined);
    await Promise.all(members.map(({ id }) => docker.stop(id, graceMs === 0 ? 0 : undefined, signal)));
  }
}

/** The keys of `services` that have no container. */
function withoutContainer(members: readonly Member[], services: object = {}): string[] {
  const created = members.filter((one) => labelOf(one, ONE_OFF) !== 'True').map((one) => labelOf(one, SERVICE));
  return Object.keys(services).filter((service) => !created.includes(service));
}

function withRole(container: Container, roles: Roles | undefined): Member {
  const { unguardable: _, ...guardable } = container;
  // `compose run --rm` is the usual one-off, and never needs a restart
  if (labelOf(container, ONE_OFF) === 'True') return { ...guardable, optional: true };
  const isJob = roles?.[labelOf(container, SERVICE)];
  if (isJob === undefined && (roles !== undefined || !isActive(container))) return { ...container, optional: true };
  const { Status, ExitCode } = container.inspected.State;
  if (Status !== 'exited' || ExitCode !== 0) return isJob === true ? { ...container, isJob } : container;
  if (isJob === true) return { ...container, state: 'completed' };
  return { ...container, detail: `${container.detail}; if it is a job, give it restart: "no"` };
}
