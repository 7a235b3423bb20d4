/** Restarts, stops and starts applications, each in the way of the tool that created it. */
import { replicasBeforeStopAnnotation } from "#api/application/index.ts";
import { objectPath } from "#api/client/index.ts";
import { findCondition } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { patchViewedObject } from "#dashboard/browser/object/index.ts";
import { clock, requestJson, showToast, t } from "#dashboard/browser/state/index.ts";
import { type Patch, restartPatch, wellKnownResources } from "#dashboard/model/index.ts";
import { sleep } from "#lib/base/index.ts";
import { loadCompose } from "./load-engine.ts";
import type { Application, ApplicationService } from "./model/applications.ts";

export interface ApplicationOperations {
  restart(parts: readonly ApplicationService[]): Promise<unknown>;
  stop(parts: readonly ApplicationService[]): Promise<unknown>;
  start(parts: readonly ApplicationService[]): Promise<unknown>;
}

/** Returns undefined for a Helm release, because Helm would not know about the change. */
export function applicationOperationsOf(application: Application): ApplicationOperations | undefined {
  if (application.origin === "helm") return undefined;
  return application.origin === "compose" ? composeOperations(application) : deployOperations();
}

/** Runs the code of `agent compose`, which follows `depends_on` and waits for the result. */
function composeOperations({ name: project, namespace }: Application): ApplicationOperations {
  const connect = async () => {
    const engine = await loadCompose();
    return { engine, handle: engine.handleOf({ project, namespace, warn: (text) => showToast(text, "busy") }) };
  };
  const forServices = (verb: "restart" | "stop" | "start") => async (parts: readonly ApplicationService[]) => {
    const { engine, handle } = await connect();
    const names = parts.map(({ name }) => name);
    await engine[verb](handle, names);
  };
  return {
    restart: forServices("restart"),
    stop: forServices("stop"),
    start: forServices("start"),
  };
}

function deployOperations(): ApplicationOperations {
  const changeAll = (parts: readonly ApplicationService[], patchOf: (deployment: Deployment) => Patch) =>
    Promise.all(
      parts.map(async ({ resource, workload: object }) =>
        awaitRollout((await patchViewedObject({ resource, object }, patchOf(object as Deployment))) as Deployment),
      ),
    );
  const withReplicas = (replicas: number, remembered: string | null): Patch => ({
    type: "merge",
    body: { metadata: { annotations: { [replicasBeforeStopAnnotation]: remembered } }, spec: { replicas } },
  });
  const replicasToRun = ({ metadata, spec }: Deployment) =>
    spec?.replicas || Number(metadata.annotations?.[replicasBeforeStopAnnotation]) || 1;
  return {
    restart: (parts) => changeAll(parts, () => restartPatch(clock.now())),
    stop: (parts) => changeAll(parts, (each) => withReplicas(0, String(replicasToRun(each)))),
    start: (parts) => changeAll(parts, (each) => withReplicas(replicasToRun(each), null)),
  };
}

/** Scaling has no progress deadline. */
const rolloutMsMax = 10 * 60_000;

/** Resolves when the old pods are gone, and the new ones are available. */
async function awaitRollout({
  metadata: { namespace, name, generation = 0 },
  spec: wanted,
}: Deployment): Promise<void> {
  const path = objectPath(wellKnownResources.deployments, { namespace, name: name! });
  for (const endMs = clock.monotonicMs() + rolloutMsMax; clock.monotonicMs() < endMs; await sleep(clock, 500)) {
    const { spec, status = {} } = await requestJson<Deployment>(path);
    if ((spec?.replicas === 0) !== (wanted?.replicas === 0)) throw new Error(t.operationSuperseded);
    if ((status.observedGeneration ?? 0) < generation) continue;
    const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
    const isStopping = spec?.replicas === 0 && Boolean(status.terminatingReplicas);
    if (!isStopping && counts.every((count = 0) => count === spec?.replicas)) return;
    if (spec?.replicas && findCondition(status.conditions, "Progressing")?.status === "False")
      throw new Error(t.rolloutStalled);
  }
  throw new DOMException("the rollout has timed out", "TimeoutError");
}
