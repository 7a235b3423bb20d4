/**
 * A worker can have its Node deleted by leaving the cluster. Its taints and cordon are then retained for the next Node
 * with this name, because only an administrator may remove them.
 */
import * as v from "valibot";
import { type Draft, outOfServiceTaint } from "#api/index.ts";
import { selfCordonedAnnotation } from "#api/kubun/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { retainedTaintsStoreKey } from "../keys.ts";
import type { AllocationChanges } from "./rules.ts";

const retainedNodeStateSchema = v.object({ taints: v.array(opaqueObject<Taint>()), isCordoned: v.boolean() });

/** Controllers derive these taints from the state of the machine. */
const isAutomatic = ({ key }: Taint): boolean =>
  /^(node\.kubernetes\.io|kubun\.dev)\//.test(key) && key !== outOfServiceTaint;

/** Call this before deleting a Node at its own request. */
export async function retainTaints(storage: Storage, { metadata, spec }: Draft<Node>): Promise<void> {
  const taints = spec?.taints?.filter((taint) => !isAutomatic(taint)) ?? [];
  const isCordoned = spec?.unschedulable === true && metadata.annotations?.[selfCordonedAnnotation] === undefined;
  const key = retainedTaintsStoreKey(metadata.name!);
  const value = new TextEncoder().encode(JSON.stringify({ taints, isCordoned }));
  await storage.txn({
    compare: [],
    success: [isCordoned || taints.length > 0 ? { type: "put", key, value } : { type: "delete", key }],
    failure: [],
  });
}

/** Adds the retained taints and cordon in the write that creates the Node, so that no pod is scheduled before. */
export async function inheritTaints(
  storage: Storage,
  next: Draft<Node>,
  old: Draft<Node> | undefined,
): Promise<AllocationChanges> {
  const key = retainedTaintsStoreKey(next.metadata.name!);
  const [stored] = old === undefined ? (await storage.range({ key })).kvs : [];
  const retained = stored && tryDecodeJson(retainedNodeStateSchema, stored.value);
  if (retained === undefined) return { take: [], release: [], object: next };
  const taints = new Map(
    [...(next.spec?.taints ?? []), ...retained.taints].map((each) => [`${each.key}:${each.effect}`, each]),
  );
  const object: Draft<Node> = {
    ...next,
    spec: { ...next.spec, taints: [...taints.values()], ...(retained.isCordoned && { unschedulable: true }) },
  };
  return { take: [], release: [key], object };
}
