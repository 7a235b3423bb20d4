/**
 * Replays update and apply sequences recorded from upstream's field manager (apimachinery 0.36, structured-merge-diff
 * 6.3). After each step, kubun must produce the same field owners, conflicts and object. `test/clients/apply-recorder`
 * makes the recordings.
 */
import { expect, test } from "bun:test";
import {
  applyConfiguration,
  runWithConversions,
  decodeParsedObject,
  groupVersion,
  isReason,
  managedFieldsOf,
  ownersAfterUpdate,
  ownersBeforeUpdate,
  typeOfKind,
  type ApiError,
  type KubeObject,
} from "#api/index.ts";
import text from "./testdata/apply/upstream.jsonl" with { type: "text" };

interface Recording {
  readonly name: string;
  readonly apiVersion: string;
  readonly kind: string;
  readonly steps: readonly Step[];
}

interface Step {
  readonly op: "apply" | "update";
  readonly manager: string;
  readonly force?: boolean;
  readonly subresource?: string;
  /** Top-level fields that the request cannot change. */
  readonly reset?: readonly string[];
  readonly object: KubeObject;
  readonly then: Outcome;
}

interface Outcome {
  readonly conflicts?: readonly string[];
  readonly owners: Readonly<Record<string, object>>;
  /** The object after an apply. Zero values are removed, because Go writes some of them. */
  readonly object?: object;
}

const recordings = text
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line) as Recording);

test.each(recordings.map((each) => [each.name, each] as const))(
  "server-side apply matches the recording: %s",
  (_name, { apiVersion, kind, steps }) => {
    let live: KubeObject = { apiVersion, kind, metadata: {} };
    for (const [index, step] of steps.entries()) {
      const { outcome, next } = take(live, step);
      expect({ step: index + 1, ...outcome }).toEqual({ step: index + 1, ...step.then });
      live = next;
    }
  },
);

function take(live: KubeObject, step: Step): { readonly outcome: Outcome; readonly next: KubeObject } {
  const [group, version] = live.apiVersion!.includes("/") ? live.apiVersion!.split("/") : ["", live.apiVersion];
  const kind = { group, version: version!, kind: live.kind! };
  const type = typeOfKind(kind)!;
  const reset = Object.fromEntries((step.reset ?? []).map((name) => [`f:${name}`, {}]));
  const requested = { apiVersion: groupVersion(kind), type, reset };
  const find = (apiVersion: string) => (apiVersion === requested.apiVersion ? requested : undefined);
  const versions = { requested, find };
  const { manager, subresource = "", force = false, object } = step;
  const write = { versions, time: "2026-01-01T00:00:00Z" };
  const by = { manager, apiVersion: requested.apiVersion, subresource };
  if (step.op === "apply") {
    try {
      const configuration = object as unknown as Record<string, unknown>;
      const applied = { ...write, live, configuration, kind, force, by: { ...by, operation: "Apply" } } as const;
      const next = decided(applyConfiguration(applied));
      const { managedFields: _, ...metadata } = next.metadata;
      return { next, outcome: { owners: ownersOf(next), object: withoutZeros({ ...next, metadata }) as object } };
    } catch (error) {
      if (!isReason(error, "Conflict")) throw error;
      return { next: live, outcome: { conflicts: conflictsOf(error), owners: ownersOf(live) } };
    }
  }
  const next = decodeParsedObject<KubeObject>(structuredClone(object), type).object;
  const { managedFields: stored, ...metadata } = live.metadata;
  const owners = ownersBeforeUpdate(stored, subresource === "" ? next.metadata.managedFields : undefined);
  delete next.metadata.managedFields;
  if (owners.size > 0 || !metadata.uid) {
    const old = { ...live, metadata };
    const after = decided(ownersAfterUpdate({ ...write, owners, by: { ...by, operation: "Update" }, old, next }));
    next.metadata.managedFields = managedFieldsOf(after) ?? [];
  }
  return { next, outcome: { owners: ownersOf(next) } };
}

/** One version is served, so nothing is converted. */
const decided = <T>(decision: Parameters<typeof runWithConversions<T>>[0]): T =>
  runWithConversions(decision, ({ object }) => object) as T;

const ownersOf = ({ metadata }: KubeObject): Record<string, object> =>
  Object.fromEntries(
    (metadata.managedFields ?? []).map((entry) => [
      [entry.manager, entry.operation, entry.subresource].filter(Boolean).join(" "),
      entry.fieldsV1 as object,
    ]),
  );

const conflictsOf = ({ status }: ApiError): string[] =>
  (status.details?.causes ?? []).map(({ message, field }) => `${message}: ${field}`).sort();

function withoutZeros(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutZeros);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value).map(([key, each]) => [key, withoutZeros(each)] as const);
  return Object.fromEntries(entries.filter(([, each]) => !isZero(each)));
}

const isZero = (value: unknown): boolean =>
  !value || value === "0" || (typeof value === "object" && Object.keys(value).length === 0);
