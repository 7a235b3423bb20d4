/** The problems of Compose projects. `src/api/problems/README.md` explains how to add a problem. */
import { composeProjectLabel, mixedReleaseAnnotation } from "#api/application/index.ts";
import {
  agentCommandFor,
  type CoreClusterState,
  type ProblemDefinition,
  problemObjectOf,
  type ProblemReport,
} from "#api/problems/index.ts";

export const composeProblemDefinitions = {
  RollbackStopped: {
    severity: "warning",
    what: "A deployment of {project} has failed, and was not rolled back, so parts of the rejected release may be running.",
    remedy: "Review the risks and roll back to release {release}, or deploy a fix.",
  },
} satisfies Record<string, ProblemDefinition>;

export function* rollbackProblems(state: CoreClusterState): Iterable<ProblemReport<"RollbackStopped">> {
  const { deployments: Deployment, daemonSets: DaemonSet, jobs: Job, cronJobs: CronJob } = state;
  for (const [kind, workloads = []] of Object.entries({ Deployment, DaemonSet, Job, CronJob })) {
    for (const { metadata } of workloads) {
      const release = Number(metadata.annotations?.[mixedReleaseAnnotation]);
      const project = metadata.labels?.[composeProjectLabel];
      if (!release || project === undefined) continue;
      const object = problemObjectOf(kind, metadata);
      const command = agentCommandFor(object, `compose -p ${project} rollback ${release}`);
      yield { code: "RollbackStopped", object, parameters: { project, release }, command };
    }
  }
}
