/** Waits until a Deployment's newest pods are ready, or have a problem that waiting will not fix. */
import { listNewestPods } from "../api/index.ts";
import { type ObjectName, resourceReferences } from "#api/client/index.ts";
import { podSummary } from "#api/index.ts";
import type { Problem, ProblemCatalog } from "#api/problems/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { rolloutProgressOf } from "#cli/commands/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { type Io, withProgress } from "#cli/index.ts";
import { readClusterState } from "#features/health/cli/cluster-state.ts";
import { formatProblem } from "#features/health/cli/format-problem.ts";
import type { healthProblemDefinitions } from "#features/health/problems/index.ts";

export interface RolloutOutcome {
  readonly isDone: boolean;
  /** After a failure, only pods of earlier revisions count. */
  readonly readyPods: number;
  /** May be empty after a timeout. */
  readonly problems: readonly Problem[];
}

const pollMs = 300;
const graceMs = 15_000;
/** Problems that may go away by themselves, because an image may be large and an application may start slowly. */
const curedByWaiting: ReadonlySet<string> = new Set<keyof typeof healthProblemDefinitions>([
  "PodNotStarted",
  "PodNotReady",
  "InitContainerRunning",
  "ProbeFailing",
  "HealthCheckFailing",
]);

interface Rollout {
  readonly io: Io;
  readonly catalog: ProblemCatalog;
  readonly session: Session;
  readonly name: ObjectName;
}

export function awaitRollout(rollout: Rollout, timeoutMs: number): Promise<RolloutOutcome> {
  const { io, catalog, session, name } = rollout;
  const endMs = performance.now() + timeoutMs;
  const told = new Set<string>();
  return withProgress(io, `starting ${name.name}`, async ({ update, out }) => {
    for (; ; await Bun.sleep(pollMs)) {
      const deployment = await session.client.get(resourceReferences.deployments, name);
      const readyPods = deployment.status?.readyReplicas ?? 0;
      if (rolloutProgressOf(deployment).done) return { isDone: true, readyPods, problems: [] };
      const pods = await listNewestPods(session, deployment);
      const problems = pods ? await problemsOf(rollout, deployment, pods) : [];
      if (performance.now() >= endMs || problems.some(({ code }) => !curedByWaiting.has(code))) {
        const { replicas = 0, updatedReplicas = 0 } = deployment.status ?? {};
        return { isDone: false, readyPods: Math.min(readyPods, replicas - updatedReplicas), problems };
      }
      for (const problem of problems.filter(({ id }) => !told.has(id))) {
        told.add(problem.id);
        out(
          `\n${formatProblem(catalog, { ...problem, severity: "warning" }, Date.now())}Still waiting; Ctrl-C only stops the wait.\n`,
        );
      }
      update(`starting ${name.name}: ${describePods(pods ?? [])}`);
    }
  });
}

async function problemsOf({ io, catalog, session: { client } }: Rollout, deployment: Deployment, pods: readonly Pod[]) {
  const { namespace, name } = deployment.metadata;
  const keys = ["events", "persistentVolumeClaims"] as const;
  const { state } = await readClusterState(client, catalog, { namespace, keys, signal: io.signal });
  const persistentVolumeClaims = state.persistentVolumeClaims?.filter(({ metadata }) => metadata.labels?.app === name);
  const own = { ...state, ...(persistentVolumeClaims && { persistentVolumeClaims }), pods, deployments: [deployment] };
  return catalog.find(own, { nowMs: Date.now(), graceMs });
}

/** Returns a text such as `1 Ready, 2 ContainerCreating`. */
function describePods(pods: readonly Pod[]): string {
  const isReady = ({ status }: Pod) => status?.containerStatuses?.every(({ ready }) => ready) ?? false;
  const groups = Map.groupBy(pods, (pod) => (isReady(pod) ? "Ready" : podSummary(pod).status));
  return (
    Array.from(groups, ([status, { length }]) => `${length} ${status}`).join(", ") || "waiting for the old pods to stop"
  );
}
