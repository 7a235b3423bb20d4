/**
 * Work on large objects, which would hold up all other requests. The pure parts run on a helper thread. What is left for
 * this thread gets a turn of the event loop of its own, so others wait for one such part at most.
 */
import { type FieldError, type ResourceDefinition, unknownPath } from "#api/index.ts";
import { briefly } from "#api/crd/index.ts";
import { type Clock, jsonLength } from "#lib/base/index.ts";
import type { FieldOwners } from "../registry/field-owners.ts";
import type { Versions } from "../registry/versions.ts";
import { createLargeTasks, type LargeTasks, type ResourceReference, validate } from "./tasks.ts";
import { Turns } from "./turns.ts";

type Task<Name extends keyof LargeTasks> = Parameters<LargeTasks[Name]>[0];
type Result<Name extends keyof LargeTasks> = Awaited<ReturnType<LargeTasks[Name]>>;

type Errors = readonly FieldError[];

/** A thread that runs LargeTasks. */
export interface Helper {
  /** Rejects with UnknownResource if the thread does not have the definition of a custom resource. */
  run<Name extends keyof LargeTasks>(name: Name, task: Task<Name>): Promise<Result<Name>>;
  close(): void;
}

export class UnknownResource extends Error {}

/** An object of this size costs this thread about 15 ms. */
const largeBytesMin = 64 * 1024;
/** From this size on, requests take turns. */
const mediumBytesMin = 16 * 1024;

export interface LargeObjectsOptions {
  readonly clock: Clock;
  readonly versions: Versions;
  readonly fieldOwners: FieldOwners;
  /** Undefined: this thread runs the tasks. */
  readonly helper: Helper | undefined;
  readonly largeBytesMin: number | undefined;
}

export class LargeObjects extends Turns {
  readonly #helper: Helper | undefined;
  readonly #local: LargeTasks;
  readonly #largeBytesMin: number;

  constructor({ clock, versions, fieldOwners, helper, largeBytesMin: bytesMin = largeBytesMin }: LargeObjectsOptions) {
    super(clock);
    this.#helper = helper;
    this.#largeBytesMin = bytesMin;
    const find = (of: ResourceReference): ResourceDefinition => {
      const found = versions.find(of);
      if (found === undefined) throw unknownPath();
      return found;
    };
    this.#local = createLargeTasks(find, versions, fieldOwners);
  }

  /** Objects whose versions a webhook converts cannot leave this thread. */
  isLarge(bytes: number, { custom }: ResourceDefinition): boolean {
    return bytes >= this.#largeBytesMin && !custom?.convertsByWebhook;
  }

  /** The size of an object that has not come as text, as far as it matters here. */
  sizeOf(object: unknown): number {
    return jsonLength(object, this.#largeBytesMin);
  }

  /** Whether work on so many bytes should wait for its turn. */
  takesTurns(bytes: number): boolean {
    return bytes >= mediumBytesMin;
  }

  /** Rules of custom resources can take long for small objects, too. */
  validate(definition: ResourceDefinition, bytes: number, of: Omit<Task<"validate">, "of">): Errors | Promise<Errors> {
    if (this.isLarge(bytes, definition)) return this.run("validate", definition, of);
    const here = () => validate(definition, of);
    if (definition.custom === undefined || this.#helper === undefined) return here();
    return briefly(here) ?? this.run("validate", definition, of);
  }

  async run<Name extends keyof LargeTasks>(
    name: Name,
    definition: ResourceDefinition,
    task: Omit<Task<Name>, "of">,
  ): Promise<Result<Name>> {
    const result = await this.#run(name, definition, task);
    await this.turn();
    return result;
  }

  async #run<Name extends keyof LargeTasks>(
    name: Name,
    definition: ResourceDefinition,
    task: Omit<Task<Name>, "of">,
  ): Promise<Result<Name>> {
    const { group, version, plural, custom } = definition;
    const named: ResourceReference = { group, version, resource: plural };
    const taskFor = (of: ResourceReference) => ({ ...task, of }) as unknown as Task<Name>;
    if (this.#helper === undefined) {
      const run = this.#local[name] as (task: Task<Name>) => Result<Name> | Promise<Result<Name>>;
      return run(taskFor(named));
    }
    if (custom === undefined) return this.#helper.run(name, taskFor(named));
    const { id } = custom;
    try {
      return await this.#helper.run(name, taskFor({ ...named, custom: { id } }));
    } catch (error) {
      if (!(error instanceof UnknownResource)) throw error;
      return this.#helper.run(name, taskFor({ ...named, custom: { id, definition: custom.source() } }));
    }
  }

  close(): void {
    this.#helper?.close();
  }
}
