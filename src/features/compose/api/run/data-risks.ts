/** Finds the new, empty volumes that a service would take for data that exists elsewhere. */
import { composeProjectLabel } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import {
  type ApplicationState,
  findObject,
  isClaim,
  isWorkload,
  persistentMountsOf,
  type Risk,
} from "#features/releases/api/index.ts";
import { isWithin } from "#lib/base/index.ts";
import { imageInfoOf } from "../convert/anonymous-volumes.ts";
import type { ConvertedProject } from "../convert/convert.ts";
import { claimNameOf } from "../convert/storage.ts";
import type { Workload } from "../convert/workload.ts";
import { projectLabel, toDnsLabel } from "../names.ts";
import type { ProjectHandle } from "./observer.ts";

/** Finds the images that have replaced a `VOLUME` with data by one without, as PostgreSQL 18 did. Pure. */
export function imageMoveRisksOf(before: readonly KubeObject[], applied: readonly KubeObject[]): readonly Risk[] {
  const volumesOf = (workload: KubeObject) => imageInfoOf(workload as Workload)?.volumes ?? [];
  const locationAt = (workload: KubeObject, path: string) =>
    persistentMountsOf(workload)
      .filter(({ mountPath, readOnly }) => !readOnly && isWithin(path, mountPath.replace(/(.)\/+$/, "$1")))
      .toSorted((a, b) => b.mountPath.length - a.mountPath.length)[0]?.location;
  return applied.filter(isWorkload).flatMap((next): Risk[] => {
    const old = findObject(before, next);
    if (old === undefined) return [];
    const locations = persistentMountsOf(old).map(({ location }) => location);
    const hasData = (path: string) => locations.includes(locationAt(next, path)!);
    // Data that is no longer mounted at all is another risk.
    const from = volumesOf(old).find((path) => !volumesOf(next).includes(path) && hasData(path));
    const to = volumesOf(next).find((path) => !volumesOf(old).includes(path) && !hasData(path));
    return from && to ? [{ type: "move", name: next.metadata.name!, items: [from, to] }] : [];
  });
}

/**
 * Docker gives the projects that name one volume the same files, but a claim belongs to one namespace. A claim does not
 * tell whether its name had its project's prefix, so both names are compared.
 * A user who may not list the claims of all namespaces gets a warning.
 */
export async function findSplitVolumeRisks(
  { client, warn }: ProjectHandle,
  { project }: Pick<ConvertedProject, "project">,
  of: Pick<ApplicationState, "present" | "neighbors"> & { readonly applied: readonly KubeObject[] },
): Promise<readonly Risk[]> {
  const created = of.applied.filter(
    (each) => isClaim(each) && !findObject(of.present, each) && !findObject(of.neighbors, each),
  );
  const volumes = Object.entries(project.volumes ?? {}).filter(([key, { name }]) =>
    created.some(({ metadata }) => metadata.name === claimNameOf(project.name, key, name)),
  );
  if (volumes.length === 0) return [];
  const isDefault = (key: string, name: string): boolean => name === `${project.name}_${key}`;
  try {
    const { items } = await client.list(resourceReferences.persistentVolumeClaims, {
      labelSelector: `${composeProjectLabel},${composeProjectLabel}!=${projectLabel(project.name)}`,
    });
    return volumes.flatMap(([key, { name }]): Risk[] => {
      const projects = items.flatMap(({ metadata: { name: claim, labels } }) => {
        const other = labels![composeProjectLabel]!;
        const names = isDefault(key, name) ? [claim] : [claim, toDnsLabel(`${other}_${claim}`)];
        return names.includes(toDnsLabel(name)) ? other : [];
      });
      return projects.length > 0 ? [{ type: "split", name, items: [...new Set(projects)].sort() }] : [];
    });
  } catch (error) {
    if (!isReason(error, "Forbidden")) throw error;
    for (const [key, { name }] of volumes)
      if (!isDefault(key, name))
        warn(`the volume ${name} starts empty; unlike in Docker, projects that use this name do not share its files`);
    return [];
  }
}
