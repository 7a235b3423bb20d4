/** The changes that `label` and `annotate` make. Messages are kubectl's. */
import type { KubeObject } from "#api/index.ts";
import { UsageError } from "../errors.ts";
import type { ObjectPatchPlan } from "./change-objects.ts";

export type MetadataField = "labels" | "annotations";

/** `null` removes the key. */
export type MetadataUpdates = ReadonlyMap<string, string | null>;

/** Splits `pod web a=1 b-` into the object arguments and the changes. */
export function parseMetadataUpdates(words: readonly string[]): {
  readonly targets: readonly string[];
  readonly pairs: MetadataUpdates;
} {
  const isPair = (word: string) => word.includes("=") || word.endsWith("-");
  const first = words.some(isPair) ? words.findIndex(isPair) : words.length;
  const pairs = new Map<string, string | null>();
  for (const word of words.slice(first)) {
    const [, key, value = null] = /^([^=]+)=(.*)$/s.exec(word) ?? /^([^=]+)-$/.exec(word) ?? [];
    if (key === undefined) {
      throw new UsageError(
        `${JSON.stringify(word)} is neither KEY=VALUE nor KEY-; list all objects before the changes`,
      );
    }
    if (pairs.has(key) && (pairs.get(key) === null) !== (value === null)) {
      throw new UsageError(`${key} cannot be both set and removed`);
    }
    pairs.set(key, value);
  }
  return { targets: words.slice(0, first), pairs };
}

export interface MetadataChange {
  readonly field: MetadataField;
  readonly pairs: MetadataUpdates;
  readonly overwrite?: boolean;
  readonly resourceVersion?: string;
}

export function changeMetadata(
  object: KubeObject,
  { field, pairs, overwrite, resourceVersion }: MetadataChange,
): ObjectPatchPlan {
  const present = new Map(Object.entries(object.metadata[field] ?? {}));
  const changed = [...pairs].filter(([key, value]) => (present.get(key) ?? null) !== value);
  const taken = overwrite ? [] : changed.filter(([key, value]) => value !== null && present.has(key));
  if (taken.length > 0) {
    const list = taken.map(([key]) => `'${key}' already has a value (${present.get(key)})`).join("; ");
    throw new UsageError(
      field === "labels"
        ? `${list}, and --overwrite is false`
        : `--overwrite is false but found the following declared annotation(s): ${list}`,
    );
  }
  const patch = { metadata: { [field]: Object.fromEntries(changed), ...(resourceVersion && { resourceVersion }) } };
  if (field === "annotations") return { patch, outcome: "annotated" };
  if (changed.length === 0) return { outcome: "not labeled" };
  return { patch, outcome: changed.every(([, value]) => value === null) ? "unlabeled" : "labeled" };
}
