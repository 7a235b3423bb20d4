/** Creates the planned objects of one namespace, for a Restore or for `agent undelete`. Existing objects are never changed. */
import {
  apiVersionOf,
  type Client,
  type DiscoveredResource,
  discoverResources,
  ignoreAlreadyExists,
  resourceReferences,
  undefinedIfNotFound,
} from "#api/client/index.ts";
import { type Draft, isReason, isWriteRejected, type KubeObject, podTemplateOf } from "#api/index.ts";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { errorMessage, sleep, type World } from "#lib/base/index.ts";
import { notRestoredWarning } from "../backups.ts";
import type { PlannedObject } from "./namespace-plan.ts";

const quotaWait = { pauseMs: 100, attemptsMax: 300 };

export interface RestoreObjectsContext {
  readonly client: Client;
  readonly world: Pick<World, "clock">;
  readonly signal: AbortSignal;
}

export interface RestoredObjects {
  /** The present UID by the saved one. */
  readonly uids: ReadonlyMap<string, string>;
  /** By this attempt, or by an earlier one with the same marker. */
  readonly created: readonly PlannedObject[];
  /** The claims that wait for their planned `volume`. */
  readonly claims: readonly PlannedObject[];
  readonly failures: readonly string[];
  readonly warnings: readonly string[];
}

/** `marker` is the same for each attempt at one restore. */
export async function restoreObjects(
  context: RestoreObjectsContext,
  planned: readonly PlannedObject[],
  marker: string,
): Promise<RestoredObjects> {
  const { client, signal } = context;
  const { resources } = await discoverResources(client, signal);
  const resourceOf = ({ apiVersion, kind }: KubeObject): DiscoveredResource => {
    const found = resources.find((each) => each.kind === kind && apiVersionOf(each) === apiVersion);
    if (found === undefined) throw new Error(`the cluster does not serve ${apiVersion}`);
    return found;
  };

  const failures: string[] = [];
  const warnings: string[] = [];
  const uids = new Map<string, string>();
  const created: PlannedObject[] = [];
  const claims: PlannedObject[] = [];
  const firstWorkload = planned.find(({ wanted }) => podTemplateOf(wanted));
  for (const each of planned) {
    signal.throwIfAborted();
    const { saved, wanted, volume, warning } = each;
    if (each === firstWorkload) await waitForQuotas(context, wanted.metadata.namespace!);
    try {
      const resource = resourceOf(wanted);
      const read = () => client.get(resource, { name: wanted.metadata.name!, namespace: wanted.metadata.namespace });
      // Read first, because a quota or a webhook may deny the creation of an object that already exists.
      const existing = await undefinedIfNotFound(read());
      const made = existing ? undefined : await ignoreAlreadyExists(client.create(resource, markedBy(marker, wanted)));
      const object = existing ?? made ?? (await read());
      const isNew = made !== undefined || object.metadata.annotations?.[restoredByAnnotation] === marker;
      uids.set(saved.metadata.uid!, object.metadata.uid!);
      if (isNew) created.push(each);
      if (isNew && warning) warnings.push(warning);
      if (volume && volumeNameOf(object) === volumeNameOf(wanted)) claims.push(each);
      else if (volume)
        warnings.push(
          `the claim ${wanted.metadata.name} exists and keeps its files; use "agent volume restore" to replace them`,
        );
    } catch (error) {
      if (wanted.kind === "Namespace" || isReason(error, "ServiceUnavailable", "Timeout")) throw error;
      failures.unshift(notRestoredWarning(`${wanted.kind} ${wanted.metadata.name}`, errorMessage(error)));
    }
  }

  // Add owner references last, because the garbage collector deletes objects whose owner does not exist yet.
  for (const { saved, wanted } of created) {
    const ownerReferences = saved.metadata.ownerReferences?.flatMap((owner) =>
      uids.has(owner.uid) ? [{ ...owner, uid: uids.get(owner.uid)! }] : [],
    );
    if (!ownerReferences?.length) continue;
    const objectName = { name: wanted.metadata.name!, namespace: wanted.metadata.namespace };
    await undefinedIfNotFound(
      client.patch(resourceOf(wanted), objectName, { metadata: { ownerReferences } }, { type: "merge" }),
    ).catch((error: unknown) => {
      if (!isWriteRejected(error)) throw error;
      failures.unshift(
        notRestoredWarning(`${wanted.kind} ${objectName.name}`, `it lacks its owners: ${error.message}`),
      );
    });
  }
  return { uids, created, claims, failures, warnings };
}

/** Admission ignores a quota until its controller has written its status. */
async function waitForQuotas({ client, world, signal }: RestoreObjectsContext, namespace: string): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const { items } = await client.list(resourceReferences.resourceQuotas, { namespace });
    const pending = items.find(({ spec, status }) => Object.keys(spec?.hard ?? {}).length > 0 && !status?.hard);
    if (pending === undefined) return;
    if (attempt === quotaWait.attemptsMax) throw new Error(`the quota ${pending.metadata.name} is not enforced yet`);
    await sleep(world.clock, quotaWait.pauseMs);
    signal.throwIfAborted();
  }
}

/** Lets a retry tell the objects of an earlier attempt from those that existed before the restore. */
function markedBy(marker: string, object: KubeObject): KubeObject {
  const annotations = { ...object.metadata.annotations, [restoredByAnnotation]: marker };
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export const volumeNameOf = (claim: KubeObject): string =>
  (claim as Draft<PersistentVolumeClaim>).spec!.volumeName ?? "";
