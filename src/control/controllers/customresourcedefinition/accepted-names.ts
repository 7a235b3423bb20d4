/**
 * The names that the definitions of custom resources have taken, by definition. A definition can be megabytes, most of
 * them schemas, so there is no informer with whole definitions.
 */
import { formatTime, isConditionTrue } from "#api/index.ts";
import type { CustomResourceDefinition, CustomResourceDefinitionStatus } from "#api/types/apiextensions.v1.ts";
import { resourceReferences, type Client } from "#api/client/index.ts";
import { type Clock, equalJson } from "#lib/base/index.ts";
import { planStatus, type Names } from "./plan.ts";

const pageMax = 50;

interface Known {
  readonly group: string;
  readonly names: Names;
  /**
   * `settled` is the resourceVersion with which the status was right and final. It is undefined while the status has to
   * change, or may change.
   */
  readonly settled: string | undefined;
}

export class AcceptedNames {
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Reads all definitions, page by page. Most of them are settled and need not be read again. */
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

  /** The status of the definition is as it should be. */
  settle(definition: CustomResourceDefinition): void {
    const { metadata, status } = definition;
    const isFinal = metadata.deletionTimestamp === undefined && isConditionTrue(status?.conditions, "NamesAccepted");
    this.#set(definition, isFinal ? metadata.resourceVersion : undefined);
  }

  /**
   * Takes the names that are free, and answers with the definition as it should be, or undefined if its status is
   * right. The names are taken before anything is written, so two definitions never get the same name.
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

  namesOf(name: string): Names | undefined {
    return this.#known.get(name)?.names;
  }

  /** Answers with the definitions that may get a name that this one had. */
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
    return planStatus(definition, others, formatTime(this.#clock.now()));
  }

  #unsettle(definition: CustomResourceDefinition): void {
    this.#set(definition, undefined);
  }

  #set({ metadata, spec, status }: CustomResourceDefinition, settled: string | undefined): void {
    this.#known.set(metadata.name!, { group: spec.group, names: status?.acceptedNames ?? {}, settled });
  }
}
