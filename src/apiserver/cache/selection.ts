/** The objects that a list, watch or deletecollection selects. */
import {
  badRequest,
  checkFieldSelector,
  exactFieldValue,
  fieldsMatch,
  parseFieldSelector,
  parseLabelSelector,
  selectableFieldNames,
  selectorMatches,
  type FieldSelector,
  type ResourceDefinition,
  type Selector,
} from "#api/index.ts";
import type { YieldIfDue } from "../event-loop.ts";
import { objectKey, resourcePrefix } from "../registry/keys.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { selectableAttributesOf, type CacheEntry } from "./entry.ts";
import { keyWatchTrigger, nodeNameField, nodeNameGetter, type WatchTrigger } from "./field-index.ts";

export class SelectionPredicate {
  readonly definition: ResourceDefinition;
  readonly namespace: string;
  /** Set if the selection can match only one object, as with a kubelet's Secret watch or `kubectl wait`. */
  readonly key: string | undefined;
  readonly trigger: WatchTrigger | undefined;
  readonly #labels: Selector;
  readonly #fields: FieldSelector;
  /** Set if objects are stored in another version. */
  readonly #versions: ApiScheme | undefined;

  /** Throws BadRequest for an invalid selector. */
  constructor({ definition, versions, namespace, name, parameters }: SelectionRequest) {
    const isStorage = versions.isStorage(definition);
    this.definition = definition;
    this.namespace = namespace;
    this.#labels = parseLabels(parameters);
    this.#fields = parseFields(definition, parameters, name);
    this.#versions = isStorage ? undefined : versions;
    this.key = keyOfOne(definition, this.#fields, namespace);
    if (this.key) this.trigger = keyWatchTrigger(this.key);
    else if (isStorage) this.trigger = triggerOf(definition, this.#fields, namespace);
  }

  /** Total requirements in the label and field selectors. */
  get requirements(): number {
    return this.#labels.length + this.#fields.length;
  }

  /** False if the selection includes every object in the namespace. */
  get isFiltered(): boolean {
    return this.requirements > 0;
  }

  matches(entry: CacheEntry): boolean {
    const { definition, key, namespace } = this;
    if (key !== undefined && entry.key !== key) return false;
    if (namespace !== "" && entry.namespace !== namespace) return false;
    if (!this.isFiltered) return true;
    const { labels, fields } = this.#versions
      ? selectableAttributesOf(definition, this.#versions.decode(definition, entry))
      : entry.selectable(definition);
    return selectorMatches(this.#labels, labels) && fieldsMatch(this.#fields, fields);
  }
}

/** Returns the matching entries. Yields periodically, because each entry is parsed on first use. */
export async function selectEntries(
  selection: SelectionPredicate,
  entries: readonly CacheEntry[],
  pause: YieldIfDue,
): Promise<readonly CacheEntry[]> {
  if (!selection.isFiltered) return entries;
  const selected: CacheEntry[] = [];
  for (const entry of entries) {
    const pausing = pause(entry.value.length);
    if (pausing !== undefined) await pausing;
    if (selection.matches(entry)) selected.push(entry);
  }
  return selected;
}

export interface SelectionRequest {
  readonly definition: ResourceDefinition;
  readonly versions: ApiScheme;
  readonly namespace: string;
  /** Set if the path names one object. */
  readonly name: string;
  readonly parameters: URLSearchParams;
}

function keyOfOne(definition: ResourceDefinition, fields: FieldSelector, namespace: string): string | undefined {
  const name = exactFieldValue(fields, "metadata.name");
  if (!name) return undefined;
  const prefix = resourcePrefix(definition);
  if (!definition.namespaced) return objectKey(prefix, { namespace: "", name });
  const within = namespace || exactFieldValue(fields, "metadata.namespace");
  return within ? objectKey(prefix, { namespace: within, name }) : undefined;
}

/**
 * Returns the most selective equality in the field selector, for use as an index lookup. A name or a node name selects
 * fewer objects than a namespace does. Only `spec.nodeName` requires parsing the object.
 */
function triggerOf(definition: ResourceDefinition, fields: FieldSelector, namespace: string): WatchTrigger | undefined {
  const name = exactFieldValue(fields, "metadata.name");
  if (name !== undefined) return { field: "metadata.name", value: name, valueOf: (entry) => entry.name };
  const node = exactFieldValue(fields, nodeNameField);
  if (node !== undefined && definition.custom === undefined) {
    return { field: nodeNameField, value: node, valueOf: nodeNameGetter(definition) };
  }
  if (namespace === "") return undefined;
  return { field: "metadata.namespace", value: namespace, valueOf: (entry) => entry.namespace };
}

const everything: Selector = [];

function parseLabels(parameters: URLSearchParams): Selector {
  const text = parameters.get("labelSelector");
  return text === null || text === "" ? everything : parseLabelSelector(text);
}

function parseFields(definition: ResourceDefinition, parameters: URLSearchParams, name: string): FieldSelector {
  const text = parameters.get("fieldSelector");
  const parsed = text === null || text === "" ? [] : parseFieldSelector(text);
  checkFieldSelector(parsed, new Set(["metadata.name", "metadata.namespace", ...selectableFieldNames(definition)]));
  if (name === "") return parsed;
  const named = exactFieldValue(parsed, "metadata.name");
  if (named !== undefined && named !== name) {
    throw badRequest(`fieldSelector metadata.name=${named} does not match the name ${name} of the path`);
  }
  return [...parsed, { field: "metadata.name", operator: "=", value: name }];
}
