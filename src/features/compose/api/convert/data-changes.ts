/** Finds the mounts that a deployment would point at other data. Pure. */
import { persistentMountsOf } from "#features/releases/api/index.ts";
import { composeAnnotations, composeServiceOf } from "../names.ts";
import type { ServiceContext } from "./context.ts";
import type { ConvertedMount } from "./mounts.ts";
import type { Workload } from "./workload.ts";
import { isAnonymousClaim } from "./anonymous-volumes.ts";

/** Returns the changes of these services, which the user must confirm. */
export const dataChangesOf = (
  { services }: { readonly services: ReadonlyMap<string, { readonly dataChanges: readonly string[] }> },
  names: readonly string[],
): readonly string[] => names.flatMap((name) => services.get(name)!.dataChanges);

/** Compares with the service's workload, or after `down` with its last release. Returns one sentence for each mount. */
export function findDataChanges(
  { name, target }: ServiceContext,
  workload: Workload,
  mounts: readonly ConvertedMount[],
): readonly string[] {
  const { workloads = [], removed = [], claims = [] } = target.deployed ?? {};
  const old = [...workloads, ...removed].find((each) => composeServiceOf(each) === name);
  if (old === undefined) return [];
  const next = persistentMountsOf(workload);
  return persistentMountsOf(old).flatMap(({ mountPath, readOnly, claimName, location }) => {
    const successor = next.find((each) => each.mountPath === mountPath);
    const converted = mounts.find(({ mount }) => mount.mountPath === mountPath);
    if ((successor ? [successor] : next).some((each) => each.location === location)) return [];
    // Read-only files from a checkout are part of the release, and may come from any checkout.
    const isSource = successor === undefined || converted?.checkout?.contentHash !== undefined;
    if (readOnly && isSource) return [];
    if (claimName !== undefined) {
      const claim = claims.find(({ metadata }) => metadata.name === claimName);
      const wasAnonymous =
        claim?.metadata.annotations?.[composeAnnotations.anonymousVolumeOf] !== undefined ||
        isAnonymousClaim(claimName, name, mountPath);
      // As in Docker, `down`, `run` and `up -V` are meant to give a container new anonymous volumes.
      if (wasAnonymous && (!successor || converted?.isAnonymous || removed.includes(old))) return [];
      if (converted?.isAnonymous && (target.oneOff === name || target.renewed?.includes(name))) return [];
    }
    return `${name}: the data at ${mountPath} would change from ${location} to ${successor?.location ?? "storage that is not persistent"}`;
  });
}
