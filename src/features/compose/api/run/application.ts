/** Describes a project to the release engine. */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { type ApplicationRef, findObject, kindNameKey, type ManagedApplication } from "#features/releases/api/index.ts";
import { composeLabels, composeServiceOf, projectLabel, shortHash, toDnsLabel } from "../names.ts";
import { isPublic } from "./objects.ts";
import type { ProjectHandle } from "./observer.ts";
import { awaitedBy } from "./restart.ts";

export function releaseContextOf(handle: ProjectHandle): ApplicationRef {
  const label = projectLabel(handle.project);
  // The projects `a_b` and `a-b` can share a namespace.
  const name = toDnsLabel(label) === label ? label : `${toDnsLabel(label)}-${shortHash(label)}`;
  return { ...handle, application: `compose-${name}`, labels: { [composeLabels.project]: label } };
}

export function composeApplicationOf(handle: ProjectHandle): ManagedApplication {
  const { project, namespace } = handle;
  return {
    ...releaseContextOf(handle),
    tool: "compose",
    name: project,
    report: handle.report,
    title: `the project ${project}`,
    historyCommand: "agent compose history",
    describeConflict(foreign) {
      const owner = foreign.metadata.labels?.[composeLabels.project];
      const alternative = owner ? `, or update its project with -p ${owner} -n ${namespace}` : "";
      return `the namespace ${namespace} has a ${kindNameKey(foreign)} that is not part of this project; choose another name with -p${alternative}`;
    },
    isTask: runsToCompletion,
  };
}

/** A server with `restart: "no"` is a Job too. It is recognized by its ports, or by the fact that it is still running. */
function runsToCompletion(workload: KubeObject, release: readonly KubeObject[], live: readonly KubeObject[]): boolean {
  if (workload.kind !== "Job") return false;
  const name = composeServiceOf(workload);
  const isAwaited = [...release, ...live].some((each) =>
    awaitedBy(each).some(([other, condition]) => other === name && condition === "service_completed_successfully"),
  );
  const isRunning = (findObject(live, workload) as Manifest<Job> | undefined)?.status?.active;
  return isAwaited || !(isRunning || release.some((each) => composeServiceOf(each) === name && isPublic(each)));
}
