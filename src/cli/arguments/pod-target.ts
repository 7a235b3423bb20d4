/** Finds the pods and containers for arguments such as `web-abc`, `pod/web-abc` or `deploy/web`. */
import { resourceReferences } from "#api/client/index.ts";
import { allContainersOf, annotatedContainerOf, formatLabelSelector, type KubeObject, podSummary } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import type { Session } from "../connection/session.ts";
import { UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { targetObjectName, parseResourceTargets } from "./targets.ts";

/**
 * Resolves an argument to one pod. For a workload with several, it picks the first running pod and prints its name to
 * standard error.
 */
export async function resolveTargetPod(io: Io, session: Session, word: string | undefined): Promise<Pod> {
  const pods = await listTargetPods(session, word);
  const pod = pods.find((each) => podSummary(each).status === "Running") ?? pods[0];
  if (!pod) throw new UsageError(`${word} has no pods; "agent describe ${word}" shows the reason`);
  if (pods.length > 1) io.error(`Found ${pods.length} pods, using pod/${pod.metadata.name}\n`);
  return pod;
}

/** Returns the pod that the argument names, or all pods of the workload or Service that it names. */
export async function listTargetPods(session: Session, word: string | undefined): Promise<readonly Pod[]> {
  if (!word) throw new UsageError("specify a pod, or an object with pods such as deployment/web");
  const [target, ...more] = await parseResourceTargets(session, word.includes("/") ? [word] : ["pod", word]);
  if (!target?.name || more.length > 0) {
    throw new UsageError(
      `${JSON.stringify(word)} is not one object; specify one pod, or one object such as deployment/web`,
    );
  }
  const name = targetObjectName(session, { ...target, name: target.name });
  if (target.resource.plural === "pods") return [await session.client.get(resourceReferences.pods, name)];
  const selector = selectorOf(await session.client.get(target.resource, name));
  if (selector === undefined) {
    throw new UsageError(
      `a ${target.resource.singular} has no pods; specify a pod, or an object such as deployment/web`,
    );
  }
  return listPodsBySelector(session, selector);
}

export async function listPodsBySelector(session: Session, labelSelector: string): Promise<readonly Pod[]> {
  const { namespace } = session;
  return (await session.client.list(resourceReferences.pods, { namespace, labelSelector })).items;
}

/** The selector of a workload is a LabelSelector. Services and ReplicationControllers have a map of labels. */
export function selectorOf(object: KubeObject): string | undefined {
  const { selector } = (object as { spec?: { selector?: LabelSelector | Record<string, string> } }).spec ?? {};
  if (!selector) return undefined;
  const isLabelSelector = "matchLabels" in selector || "matchExpressions" in selector;
  return formatLabelSelector(isLabelSelector ? selector : { matchLabels: selector as Record<string, string> });
}

/**
 * Returns the requested container, or else the pod's annotated default, or else the first. In the last case, it lists
 * the alternatives on standard error.
 */
export function chooseContainer(io: Io, pod: Pod, asked: string | undefined): string {
  const names = allContainersOf(pod.spec).map((container) => container.name);
  const podName = pod.metadata.name;
  if (asked !== undefined) {
    if (names.includes(asked)) return asked;
    throw new UsageError(`container ${asked} is not in pod ${podName}; it has ${names.join(", ")}`);
  }
  const preferred = annotatedContainerOf(pod);
  if (preferred !== undefined) return preferred;
  const own = (pod.spec?.containers ?? []).map((container) => container.name);
  const [first] = own;
  if (first === undefined) throw new UsageError(`pod ${podName} has no containers`);
  if (own.length > 1) io.error(`Defaulted container ${JSON.stringify(first)} out of: ${names.join(", ")}\n`);
  return first;
}
