/** The snapshot format, and which changes justify a new snapshot. Each line has a key, a tab and a JSON value. */
import type { KubeObject } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Clock, equalJson, lookupTable, sleep } from "#lib/base/index.ts";

export interface PersistedList {
  readonly resourceVersion: string;
  readonly items: readonly KubeObject[];
}

const lengthMax = 64 * 1024 * 1024;
/** The number of objects to encode before yielding to the event loop, which also serves DNS and HTTP. */
const objectsPerTurn = 200;

/** Encodes a snapshot. String values are already JSON. Throws if the result would be too large. */
export async function formatSnapshot(
  clock: Clock,
  entries: ReadonlyMap<string, PersistedList | string>,
): Promise<string> {
  let text = "";
  const add = (more: string): void => {
    text += more;
    if (text.length > lengthMax) throw new Error(`its objects need more than ${lengthMax / 2 ** 20} MiB`);
  };
  for (const [key, value] of entries) {
    if (typeof value === "string") {
      add(`${key}\t${value}\n`);
      continue;
    }
    add(`${key}\t{"resourceVersion":${JSON.stringify(value.resourceVersion)},"items":[`);
    for (const [index, item] of value.items.entries()) {
      if (index > 0) add(",");
      add(JSON.stringify({ ...item, metadata: { ...item.metadata, managedFields: undefined } }));
      if ((index + 1) % objectsPerTurn === 0) await sleep(clock, 0);
    }
    add("]}\n");
  }
  return text;
}

/** Leaves the values as JSON, because a node that can reach its servers never uses them. */
export function parseSnapshot(text: string): Map<string, string> {
  const lines = text.split("\n").slice(0, -1);
  return new Map(lines.map((line) => line.split("\t") as [string, string]));
}

/** The status fields that offline mode needs. The other status fields change constantly. */
const neededStatus = lookupTable<(object: never) => unknown>({
  nodes: ({ status }: Node) => [status?.addresses, status?.daemonEndpoints, status?.declaredFeatures],
  pods: ({ status }: Pod) => [status?.phase, status?.podIPs, status?.startTime],
  servicetraffic: () => undefined,
});

export function shouldPersistChange(plural: string, change: { readonly old: KubeObject; readonly object: KubeObject }) {
  const statusOf = neededStatus[plural];
  if (statusOf === undefined) return true;
  const needed = (object: KubeObject) => {
    const { resourceVersion: _version, managedFields: _fields, ...metadata } = object.metadata;
    return { ...object, metadata, status: statusOf(object as never) };
  };
  return !equalJson(needed(change.old), needed(change.object));
}
