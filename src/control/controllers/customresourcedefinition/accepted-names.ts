/**
 * Tracks the names (plural, kind and so on) that each CRD has claimed. The controller uses this instead of an informer,
 * which would keep every CRD in memory, including schemas that can take megabytes each.
 */
import { formatTime, isConditionTrue } from "#api/index.ts";
import type { CustomResourceDefinition, CustomResourceDefinitionStatus } from "#api/types/apiextensions.v1.ts";
import { resourceReferences, type Client } from "#api/client/index.ts";
import { type Clock, equalJson } from "#lib/base/index.ts";
import { planCrdStatus, type CrdNames } from "./plan.ts";

const pageMax = 50;

interface Known {
  readonly group: string;
  readonly names: CrdNames;
  /**
   * The resourceVersion at which the status was correct and final. Undefined while the status needs an update or may
   * still change.
   */
  readonly settled: string | undefined;
}

export class AcceptedNames {
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Lists all CRDs, page by page. Most CRDs already have their final status, so they do not need to be fetched again
   * later.
   */
  static async read(client: Client, clock: Clock): Promise<AcceptedNames> {
    const names = new AcceptedNames(clock);
    const found: CustomResourceDefinition[] = [];
    let continueToken = "";
    do {
      const page = await client.list(resourceReferences.customResourceDefinitions, { limit: pageMax, continueToken });
      for (const item of page.items) {
        names.settle(item);
        found.push({ ...item, spec: { ...item.spec, versions: [] } });
      }
      continueToken = page.metadata.continue ?? "";
    } while (continueToken !== "");
    for (const each of found) if (!equalJson(names.#statusOf(each), each.status)) names.#unsettle(each);
    return names;
  }

  isSettled(name: string, resourceVersion: string | undefined): boolean {
    const settled = this.#known.get(name)?.settled;
    return settled !== undefined && settled === resourceVersion;
  }

  /** Records that the CRD's status is up to date. */
  settle(definition: CustomResourceDefinition): void {
    const { metadata, status } = definition;
    const isFinal = metadata.deletionTimestamp === undefined && isConditionTrue(status?.conditions, "NamesAccepted");
    this.#set(definition, isFinal ? metadata.resourceVersion : undefined);
  }

  /**
   * Claims the available names and returns the CRD with its new status, or undefined if the status is up to date. Names
   * are claimed in memory before any write, so two CRDs never get the same name.
   */
  accept(definition: CustomResourceDefinition): CustomResourceDefinition | undefined {
    const next = { ...definition, status: this.#statusOf(definition) };
    if (!equalJson(next.status, definition.status)) {
      this.#unsettle(next);
      return next;
    }
    this.settle(definition);
    return undefined;
  }

  namesOf(name: string): CrdNames | undefined {
    return this.#known.get(name)?.names;
  }

  /** Releases the CRD's names and returns the CRDs that may be waiting for them. */
  remove(name: string): readonly string[] {
    const group = this.#known.get(name)?.group;
    this.#known.delete(name);
    return group === undefined ? [] : this.unsettledIn(group);
  }

  unsettledIn(group: string): readonly string[] {
    return [...this.#known].flatMap(([name, known]) =>
      known.group === group && known.settled === undefined ? [name] : [],
    );
  }

  #statusOf(definition: CustomResourceDefinition): CustomResourceDefinitionStatus {
    const { metadata, spec } = definition;
    const others = [...this.#known].flatMap(([name, { group, names }]) =>
      name !== metadata.name && group === spec.group ? [names] : [],
    );
    return planCrdStatus(definition, others, formatTime(this.#clock.now()));
  }

  #unsettle(definition: CustomResourceDefinition): void {
    this.#set(definition, undefined);
  }

  #set({ metadata, spec, status }: CustomResourceDefinition, settled: string | undefined): void {
    this.#known.set(metadata.name, { group: spec.group, names: status?.acceptedNames ?? {}, settled });
  }
}
