/** Gives the files of a deleted claim to the claim that has its name now, with the steps of `agent volume restore`. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isBoundTo, isLocalVolume, parseLocation } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import type { FormerClaim } from "../former-claims.ts";
import { blockingHolderOf, createVolume, findBarePod, switchDirectory, usedLocation } from "../switch-directory.ts";
import { postponeClaimExpiration } from "./claim.ts";
import type { UndeleteContext } from "./context.ts";
import { awaitBound } from "./return-volume.ts";

const { persistentVolumeClaims, persistentVolumes, pods } = resourceReferences;

export interface Replacement {
  readonly type: "Ready";
  readonly former: FormerClaim;
  readonly claim: PersistentVolumeClaim;
  /** Undefined if no pod has used the new claim yet. */
  readonly volume: PersistentVolume | undefined;
}

/** `Taken`: the files cannot be given to this claim. `Busy`: not now. */
export type ReplacementRefusal =
  { readonly type: "Taken" | "Busy" } | { readonly type: "BarePod"; readonly pod: string };

export async function planReplacement(client: Client, former: FormerClaim): Promise<Replacement | ReplacementRefusal> {
  const { namespace, name } = former.claim.metadata;
  const claim = await client.get(persistentVolumeClaims, { namespace, name });
  const { volumeName } = claim.spec;
  const volume = volumeName ? await client.get(persistentVolumes, { name: volumeName }) : undefined;
  if (former.record === undefined || (volume && !(isLocalVolume(volume) && isBoundTo(volume, claim))))
    return { type: "Taken" };
  if (former.files !== "Kept" || (volume && blockingHolderOf(volume))) return { type: "Busy" };
  const { items } = await client.list(pods, { namespace });
  const bare = volume && findBarePod(items, volume, parseLocation(former.location!).nodeName);
  return bare ? { type: "BarePod", pod: bare.metadata.name } : { type: "Ready", former, claim, volume };
}

/** Resolves once the claim is bound, and the pods with its former files are gone. */
export async function replaceFiles(context: UndeleteContext, { former, claim, volume }: Replacement): Promise<void> {
  const { client, world } = context;
  const { namespace = "", name } = claim.metadata;
  await postponeClaimExpiration(context, former);
  const nowMs = world.clock.now();
  const location = usedLocation(parseLocation(former.location!), nowMs);
  if (volume) await awaitGone(context, namespace, await switchDirectory(client, volume, location, nowMs));
  else await createVolume(client, claim, location, {});
  await awaitBound(context, namespace, [name]);
}

async function awaitGone(
  { client, awaitResult }: UndeleteContext,
  namespace: string,
  deleted: readonly Pod[],
): Promise<void> {
  const uids = new Set(deleted.map(({ metadata }) => metadata.uid));
  await awaitResult({
    activity: "stopping the pods",
    read: async () => (await client.list(pods, { namespace })).items.find(({ metadata }) => uids.has(metadata.uid)),
    pendingOf: (pod) => pod && `the pod ${pod.metadata.name} is terminating`,
    stallMsMax: 2 * 60_000,
    advice: "The claim has the files already.",
  });
}
