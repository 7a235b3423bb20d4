/** Restarts, stops and starts applications, each in the way of the tool that created it. */
import { replicasBeforeStopAnnotation } from "#api/application/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { awaitRollout, changeObject } from "#dashboard/browser/object/index.ts";
import { clock, showToast } from "#dashboard/browser/state/index.ts";
import { type Patch, restartPatch } from "#dashboard/model/index.ts";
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
      parts.map(async ({ resource, workload }) => {
        const props = { resource, object: workload as Deployment };
        await awaitRollout({ resource, object: await changeObject(props, patchOf(props.object)) });
      }),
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
