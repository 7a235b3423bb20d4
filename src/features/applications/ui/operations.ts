/** Restarts, stops, starts, scales and removes applications, each in the way of the tool that created it. */
import { objectPath } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { change } from "#dashboard/browser/object/index.ts";
import { clock, request, requestJson, tell } from "#dashboard/browser/state/index.ts";
import { known, type Patch, restartPatch, specPatch } from "#dashboard/model/index.ts";
import { loadCompose } from "#features/compose/ui/load-engine.ts";
import { type Application, belongsTo, type Part } from "./model/applications.ts";

export interface Operations {
  restart(parts: readonly Part[]): Promise<unknown>;
  stop(parts: readonly Part[]): Promise<unknown>;
  start(parts: readonly Part[]): Promise<unknown>;
  scale(part: Part, replicas: number): Promise<unknown>;
  /** Keeps the volumes. */
  remove(): Promise<unknown>;
}

/** Returns undefined for a Helm release, because Helm would not know about the change. */
export function operationsOf(application: Application): Operations | undefined {
  if (application.origin === "helm") return undefined;
  return application.origin === "compose" ? composeOperations(application) : deployOperations(application);
}

/** Runs the code of `agent compose`, which follows `depends_on` and waits for the result. */
function composeOperations({ name: project, namespace }: Application): Operations {
  const connect = async () => {
    const engine = await loadCompose();
    return { engine, handle: engine.handleOf({ project, namespace, warn: (text) => tell(text, "busy") }) };
  };
  const forServices = (verb: "restart" | "stop" | "start") => async (parts: readonly Part[]) => {
    const { engine, handle } = await connect();
    const names = parts.map(({ name }) => name);
    await engine[verb](handle, names);
  };
  return {
    restart: forServices("restart"),
    stop: forServices("stop"),
    start: forServices("start"),
    scale: ({ name }, replicas) => connect().then(({ engine, handle }) => engine.scale(handle, name, replicas)),
    remove: () => connect().then(({ engine, handle }) => engine.down(handle, { isDeleted: () => false })),
  };
}

/** On a stopped Deployment, the number of replicas that "Start" restores. */
const replicasAnnotation = "kubun.dev/replicas-before-stop";

function deployOperations(application: Application): Operations {
  const changeAll = (parts: readonly Part[], patchOf: (deployment: Deployment) => Patch) =>
    Promise.all(
      parts.map(({ resource, workload: object }) => change({ resource, object }, patchOf(object as Deployment))),
    );
  const withReplicas = (replicas: number, remembered: string | null): Patch => ({
    type: "merge",
    body: { metadata: { annotations: { [replicasAnnotation]: remembered } }, spec: { replicas } },
  });
  const replicasToRun = ({ metadata, spec }: Deployment) =>
    spec?.replicas || Number(metadata.annotations?.[replicasAnnotation]) || 1;
  return {
    restart: (parts) => changeAll(parts, () => restartPatch(clock.now())),
    stop: (parts) => changeAll(parts, (each) => withReplicas(0, String(replicasToRun(each)))),
    start: (parts) => changeAll(parts, (each) => withReplicas(replicasToRun(each), null)),
    scale: ({ resource, workload }, replicas) =>
      change({ resource, object: workload }, specPatch({ replicas }), "scale"),
    async remove() {
      // The Deployment is last, so that the application keeps its page if a step fails.
      for (const resource of [known.ingresses, known.services, known.deployments]) {
        const path = objectPath(resource, application);
        const found = await requestJson<KubeObject>(path).catch((error: unknown) => {
          if (!isReason(error, "NotFound")) throw error;
        });
        if (!found || !belongsTo(found, application)) continue;
        const body = { preconditions: { uid: found.metadata.uid }, propagationPolicy: "Background" };
        await request(path, { method: "DELETE", body });
      }
    },
  };
}
