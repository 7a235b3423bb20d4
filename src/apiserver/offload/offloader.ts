/**
 * Offloads work on large objects, which would otherwise block all other requests. The pure steps run on a worker
 * thread. After each of those steps the request yields to the event loop. The work that remains on the main thread is
 * thus split into parts, and other requests wait for at most one part.
 */
import { type FieldError, type KubeObject, type ResourceDefinition, unknownPath } from "#api/index.ts";
import { tryWithSmallBudget } from "#api/crd/index.ts";
import { jsonLength } from "#lib/base/index.ts";
import type { FieldOwners } from "../registry/field-owners.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { createOffloadTasks, type OffloadTasks, type ResourceReference, runValidation } from "./tasks.ts";
import type { EventLoop } from "../event-loop.ts";

type Task<Name extends keyof OffloadTasks> = Parameters<OffloadTasks[Name]>[0];
type Result<Name extends keyof OffloadTasks> = Awaited<ReturnType<OffloadTasks[Name]>>;

type Errors = readonly FieldError[];

/** A thread that runs OffloadTasks. */
export interface TaskRunner {
  /** Rejects with UnknownResourceError if the thread does not have the custom resource's CRD. */
  run<Name extends keyof OffloadTasks>(name: Name, task: Task<Name>): Promise<Result<Name>>;
  close(): void;
}

export class UnknownResourceError extends Error {}

/** An object of this size costs this thread about 15 ms. */
const largeBytesMin = 64 * 1024;

export interface OffloaderOptions {
  readonly eventLoop: Pick<EventLoop, "yield">;
  readonly versions: ApiScheme;
  readonly fieldOwners: FieldOwners;
  /** If undefined, tasks run on this thread. */
  readonly workerThread: TaskRunner | undefined;
  readonly largeBytesMin: number | undefined;
}

/** Validation never reads the field sets, which would make up more than half of a message to the thread. */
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

  /** Objects that a webhook converts never count as large, because they cannot leave this thread. */
  isLarge(bytes: number, { custom }: ResourceDefinition): boolean {
    return bytes >= this.#largeBytesMin && !custom?.convertsByWebhook;
  }

  /** Estimates the size of an object that did not arrive as text. Stops counting once the object is large. */
  sizeOf(object: unknown): number {
    return jsonLength(object, this.#largeBytesMin);
  }

  /** Validation rules of custom resources can be slow even for small objects. */
  validate(definition: ResourceDefinition, bytes: number, of: Omit<Task<"validate">, "of">): Errors | Promise<Errors> {
    if (this.isLarge(bytes, definition)) {
      return this.run("validate", definition, {
        ...of,
        next: withoutFieldSets(of.next),
        old: of.old && withoutFieldSets(of.old),
      });
    }
    const here = () => runValidation(definition, of);
    if (definition.custom === undefined || this.#workerThread === undefined) return here();
    return tryWithSmallBudget(here) ?? this.run("validate", definition, of);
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
      if (!(error instanceof UnknownResourceError)) throw error;
      return this.#workerThread.run(name, taskFor({ ...named, custom: { id, definition: custom.source() } }));
    }
  }

  close(): void {
    this.#workerThread?.close();
  }
}
