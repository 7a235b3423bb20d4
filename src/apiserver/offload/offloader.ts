/**
 * Offloads work on large objects, which would hold up all other requests. The pure parts run on a worker thread. After
 * each of them the request yields to the event loop, so other requests wait for one part of the remaining work at most.
 */
import { type FieldError, type KubeObject, type ResourceDefinition, unknownPath } from "#api/index.ts";
import { briefly } from "#api/crd/index.ts";
import { jsonLength } from "#lib/base/index.ts";
import type { FieldOwners } from "../registry/field-owners.ts";
import type { Versions } from "../registry/versions.ts";
import { createOffloadTasks, type OffloadTasks, type ResourceReference, validate } from "./tasks.ts";
import type { EventLoop } from "../event-loop.ts";

type Task<Name extends keyof OffloadTasks> = Parameters<OffloadTasks[Name]>[0];
type Result<Name extends keyof OffloadTasks> = Awaited<ReturnType<OffloadTasks[Name]>>;

type Errors = readonly FieldError[];

/** A TaskRunner is a thread that runs OffloadTasks. */
export interface TaskRunner {
  /** Rejects with UnknownResource if the thread does not have the definition of a custom resource. */
  run<Name extends keyof OffloadTasks>(name: Name, task: Task<Name>): Promise<Result<Name>>;
  close(): void;
}

export class UnknownResource extends Error {}

/** An object of this size costs this thread about 15 ms. */
const largeBytesMin = 64 * 1024;

export interface OffloaderOptions {
  readonly eventLoop: Pick<EventLoop, "yield">;
  readonly versions: Versions;
  readonly fieldOwners: FieldOwners;
  /** If `workerThread` is undefined, this thread runs the tasks. */
  readonly workerThread: TaskRunner | undefined;
  readonly largeBytesMin: number | undefined;
}

/** No validation looks into the sets of fields, which are more than half of what a message to the thread would have. */
function withoutFieldSets(object: KubeObject): KubeObject {
  const managedFields = object.metadata.managedFields?.map((entry) => ({ ...entry, fieldsV1: {} }));
  return managedFields ? { ...object, metadata: { ...object.metadata, managedFields } } : object;
}

export class Offloader {
  readonly #eventLoop: Pick<EventLoop, "yield">;
  readonly #workerThread: TaskRunner | undefined;
  readonly #local: OffloadTasks;
  readonly #largeBytesMin: number;

  constructor({
    eventLoop,
    versions,
    fieldOwners,
    workerThread,
    largeBytesMin: bytesMin = largeBytesMin,
  }: OffloaderOptions) {
    this.#eventLoop = eventLoop;
    this.#workerThread = workerThread;
    this.#largeBytesMin = bytesMin;
    const find = (of: ResourceReference): ResourceDefinition => {
      const found = versions.find(of);
      if (found === undefined) throw unknownPath();
      return found;
    };
    this.#local = createOffloadTasks(find, versions, fieldOwners);
  }

  /** Objects whose versions a webhook converts cannot leave this thread. */
  isLarge(bytes: number, { custom }: ResourceDefinition): boolean {
    return bytes >= this.#largeBytesMin && !custom?.convertsByWebhook;
  }

  /** Returns the size of an object that has not come as text, as far as it matters here. */
  sizeOf(object: unknown): number {
    return jsonLength(object, this.#largeBytesMin);
  }

  /** Rules of custom resources can take long for small objects, too. */
  validate(definition: ResourceDefinition, bytes: number, of: Omit<Task<"validate">, "of">): Errors | Promise<Errors> {
    if (this.isLarge(bytes, definition)) {
      return this.run("validate", definition, {
        ...of,
        next: withoutFieldSets(of.next),
        old: of.old && withoutFieldSets(of.old),
      });
    }
    const here = () => validate(definition, of);
    if (definition.custom === undefined || this.#workerThread === undefined) return here();
    return briefly(here) ?? this.run("validate", definition, of);
  }

  async run<Name extends keyof OffloadTasks>(
    name: Name,
    definition: ResourceDefinition,
    task: Omit<Task<Name>, "of">,
  ): Promise<Result<Name>> {
    const result = await this.#run(name, definition, task);
    await this.#eventLoop.yield();
    return result;
  }

  async #run<Name extends keyof OffloadTasks>(
    name: Name,
    definition: ResourceDefinition,
    task: Omit<Task<Name>, "of">,
  ): Promise<Result<Name>> {
    const { group, version, plural, custom } = definition;
    const named: ResourceReference = { group, version, resource: plural };
    const taskFor = (of: ResourceReference) => ({ ...task, of }) as unknown as Task<Name>;
    if (this.#workerThread === undefined) {
      const run = this.#local[name] as (task: Task<Name>) => Result<Name> | Promise<Result<Name>>;
      return run(taskFor(named));
    }
    if (custom === undefined) return this.#workerThread.run(name, taskFor(named));
    const { id } = custom;
    try {
      return await this.#workerThread.run(name, taskFor({ ...named, custom: { id } }));
    } catch (error) {
      if (!(error instanceof UnknownResource)) throw error;
      return this.#workerThread.run(name, taskFor({ ...named, custom: { id, definition: custom.source() } }));
    }
  }

  close(): void {
    this.#workerThread?.close();
  }
}
