/** Finds the pod and container instance that a kubelet request refers to. Error messages match upstream's. */
import type { Pod } from "#api/types/core.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import { containerInstancesOf, reportedStatus } from "../pod/plan.ts";
import { findContainer, specOf } from "../pod/pod-spec.ts";
import { RequestError } from "./request-error.ts";

/** Without a UID, returns the pod that currently has this name. */
export function findPod(
  pods: Iterable<Pod>,
  of: { readonly namespace: string; readonly pod: string; readonly uid?: string | undefined },
): Pod {
  for (const pod of pods) {
    const { namespace, name, uid } = pod.metadata;
    if (namespace === of.namespace && name === of.pod && (!of.uid || of.uid === uid)) return pod;
  }
  throw new RequestError(404, `pod ${JSON.stringify(of.pod)} not found in namespace ${JSON.stringify(of.namespace)}`);
}

/** Returns the instance whose log is read: the latest, or the one before it. */
export function findContainerForLogs(
  pod: Pod,
  containers: readonly ContainerStatus[],
  { container, previous }: { readonly container: string; readonly previous: boolean },
): ContainerStatus {
  const quotedContainer = JSON.stringify(container);
  const quotedPod = JSON.stringify(pod.metadata.name);
  if (!findContainer(pod, container)) {
    throw new RequestError(404, `container ${quotedContainer} not found in pod ${quotedPod}`);
  }
  const instances = containerInstancesOf(containers, container);
  const waiting = reportedStatus(pod, container)?.state?.waiting;
  if (previous) {
    const ended = instances.filter(({ state }) => state === "exited");
    // Between two runs (CrashLoopBackOff), the latest instance counts as the previous one.
    const isLatestEnded = instances[0]?.state === "exited";
    const found = isLatestEnded ? (ended[1] ?? (waiting ? ended[0] : undefined)) : ended[0];
    if (found) return found;
    throw new RequestError(400, `previous terminated container ${quotedContainer} in pod ${quotedPod} not found`);
  }
  const latest = instances.find(({ state }) => state !== "created");
  if (latest) return latest;
  const reason = waiting?.reason ?? "ContainerCreating";
  throw new RequestError(
    400,
    `container ${quotedContainer} in pod ${quotedPod} is waiting to start: ${waitingTexts[reason] ?? reason}`,
  );
}

const waitingTexts = lookupTable<string>({
  ErrImagePull: "image can't be pulled",
  ImagePullBackOff: "trying and failing to pull image",
});

/** Returns the running instance for exec and attach. An empty name means the first container. */
export function findRunningContainer(
  pod: Pod,
  containers: readonly ContainerStatus[],
  container: string,
): { readonly containerId: string; readonly stdinOnce: boolean } {
  const name = container || specOf(pod).containers[0]?.name || "";
  const spec = findContainer(pod, name)?.container;
  const latest = containerInstancesOf(containers, name)[0];
  if (spec && latest?.state === "running") return { containerId: latest.id, stdinOnce: spec.stdinOnce ?? false };
  throw new RequestError(404, `container not found (${JSON.stringify(name)})`);
}
