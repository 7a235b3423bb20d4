/** Describes a project in the terms of the release history. */
import { type KubeObject, type Manifest, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import {
  diffManifests,
  readAllReleaseManifests,
  readReleaseManifests,
  type Release,
  type ReleaseChange,
  type ReleaseContext,
  releaseManifestsOf,
} from "#features/releases/api/index.ts";
import { composeAnnotations, composeLabels, composeServiceOf, projectLabel, shortHash, toDnsLabel } from "../names.ts";
import type { ProjectHandle } from "./observer.ts";
import { replicasToRun } from "./workloads.ts";
import { isProjectKind, isWorkload, listObjects } from "./objects.ts";
import type { Workload } from "../convert/workload.ts";
import type { DeployedObjects } from "../convert/anonymous-volumes.ts";

export function releaseContextOf(handle: ProjectHandle): ReleaseContext {
  const label = projectLabel(handle.project);
  // The projects `a_b` and `a-b` can share a namespace.
  const name = toDnsLabel(label) === label ? label : `${toDnsLabel(label)}-${shortHash(label)}`;
  return { ...handle, application: `compose-${name}` };
}

/** Returns the manifests of a project. Stopping a service is not a release, so all services appear as started. */
export function projectManifestsOf(objects: readonly KubeObject[]): readonly KubeObject[] {
  const manifests = releaseManifestsOf(objects.filter(({ metadata }) => !metadata.ownerReferences?.length));
  for (const manifest of manifests) {
    if (manifest.kind === "Deployment")
      (manifest as Manifest<Deployment>).spec.replicas = replicasToRun(manifest as Manifest<Deployment>);
    delete manifest.metadata.annotations?.[composeAnnotations.skipped];
    delete (manifest as Manifest<Job>).spec?.suspend;
    delete podTemplateOf(manifest)?.spec!.nodeSelector?.[composeLabels.stopped];
  }
  return manifests;
}

/** Adds the last recorded workloads of the services that were removed, because their data is still there. */
export async function withRemovedWorkloads(handle: ProjectHandle, deployed: DeployedObjects): Promise<DeployedObjects> {
  const recorded = (await readAllReleaseManifests(releaseContextOf(handle))).filter(isWorkload) as Workload[];
  const byService = Map.groupBy(recorded, composeServiceOf);
  for (const workload of deployed.workloads) byService.delete(composeServiceOf(workload));
  return { ...deployed, removed: Array.from(byService.values(), ([newest]) => newest) };
}

/** Returns what has changed since a release. Needs permission to read Secrets, and rejects if the release is damaged. */
export async function findDrift(handle: ProjectHandle, release: Release): Promise<readonly ReleaseChange[]> {
  const present = await listObjects(handle);
  const recorded = await readReleaseManifests(releaseContextOf(handle), release, present, isProjectKind);
  return diffManifests(recorded, projectManifestsOf(present)).map((change) => ({ ...change, restarts: false }));
}
