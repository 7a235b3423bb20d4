/**
 * Mutating admission runs at most twice. When a webhook or policy has changed the object after other plugins have seen
 * it, all plugins run a second time; of the webhooks and policies, those that have `reinvocationPolicy: IfNeeded`.
 */
import { type KubeObject } from "#api/index.ts";
import { cloneJson, equalJson } from "#lib/base/index.ts";

/** A Reinvocation holds the state of both rounds of one request. */
export class Reinvocation {
  isSecondRound = false;
  isWanted = false;
  readonly #records = new Map<object, InvocationRecord>();

  /** Returns one record for each plugin; `plugin` is any object that stays the same in both rounds. */
  recordOf(plugin: object): InvocationRecord {
    let record = this.#records.get(plugin);
    if (record === undefined) {
      record = { upToDate: new Set(), outdated: new Set(), objectAfter: undefined };
      this.#records.set(plugin, record);
    }
    return record;
  }
}

interface InvocationRecord {
  /** `upToDate` holds reinvocable webhooks or policies that have seen the object as it is now. */
  readonly upToDate: Set<string>;
  /** `outdated` holds reinvocable ones that have not seen the newest change. */
  readonly outdated: Set<string>;
  /** `objectAfter` is the object as the plugin left it in the first round. */
  objectAfter: KubeObject | undefined;
}

/** An InvocationRound decides which webhooks or policies a plugin invokes in one round. */
export class InvocationRound {
  readonly #reinvocation: Reinvocation;
  readonly #record: InvocationRecord;

  constructor(reinvocation: Reinvocation, plugin: object, object: KubeObject | undefined) {
    this.#reinvocation = reinvocation;
    this.#record = reinvocation.recordOf(plugin);
    if (reinvocation.isSecondRound && !equalJson(this.#record.objectAfter, object)) this.#outdate();
  }

  /** A webhook or policy that was not invoked in the first round is not invoked in the second either. */
  isDue(id: string): boolean {
    return !this.#reinvocation.isSecondRound || this.#record.outdated.has(id);
  }

  invoked(id: string, of: { readonly hasChanged: boolean; readonly isReinvocable: boolean }): void {
    if (of.hasChanged) {
      this.#outdate();
      this.#reinvocation.isWanted = true;
    }
    if (of.isReinvocable) this.#record.upToDate.add(id);
  }

  end(object: KubeObject | undefined): void {
    const hasSecondRound = this.#reinvocation.isWanted && !this.#reinvocation.isSecondRound;
    this.#record.objectAfter = hasSecondRound ? cloneJson(object) : undefined;
  }

  #outdate(): void {
    for (const id of this.#record.upToDate) this.#record.outdated.add(id);
    this.#record.upToDate.clear();
  }
}
