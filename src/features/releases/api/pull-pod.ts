/** The API has no pull operation, so a pod obtains the image. The kubelet describes the image instead of running it. */
import * as v from "valibot";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  containerOptionsPrefix,
  type Draft,
  findCondition,
  imageInspectedReason,
  isReason,
  parseTime,
} from "#api/index.ts";
import type { Event, Pod, PodSpec, PullPolicy } from "#api/types/core.v1.ts";
import { sleep } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ReleaseContext } from "./context.ts";

const { pods, events } = resourceReferences;

/** Labels a pull pod with its application. */
const pullForLabel = "kubun.dev/pull-for";
/** A new node or a terminating pod can block the scheduler briefly. */
const settleMs = 3_000;
const silenceMsMax = 15_000;
const pullMsMax = 60 * 60_000;

export interface PullOptions {
  /** The pods that will run the image. The pull uses their placement, limits and pull policy. */
  readonly podSpec?: PodSpec | undefined;
  readonly policy?: PullPolicy | undefined;
  readonly isLoaded?: boolean;
  readonly preferredNode?: string | undefined;
  /** Receives the deletion of the pod, for a caller that has other requests to send meanwhile. */
  readonly deletions?: Promise<unknown>[];
}

export type PullOutcome =
  /** `description` is the kubelet's JSON. With `mayBeLocal`, the digest may be unknown to the registry. */
  | { readonly type: "pulled"; readonly description: string; readonly digest?: string; readonly mayBeLocal?: boolean }
  | { readonly type: "failed"; readonly message: string }
  | ({ readonly type: "unchecked" } & Blocker);

/** Why the pod cannot run, apart from its image. */
interface Blocker {
  readonly message: string;
  readonly isNodeLost?: boolean;
}

/** Tries a second time if the node is lost, because the scheduler still chooses a node for seconds after its death. */
export async function pullOnNode(context: ReleaseContext, image: string, options: PullOptions): Promise<PullOutcome> {
  const first = await runPullPod(context, image, options);
  if (first.type !== "unchecked" || !first.isNodeLost) return first;
  const second = await runPullPod(context, image, { ...options, preferredNode: undefined });
  return second.type === "unchecked" ? first : second;
}

async function runPullPod(context: ReleaseContext, image: string, options: PullOptions): Promise<PullOutcome> {
  const { client, clock, namespace, signal } = context;
  let pod: Pod | undefined;
  try {
    pod = await client.create(pods, pullPodOf(context, image, options));
  } catch (error) {
    if (!isReason(error, "Forbidden", "Invalid")) throw error;
    return { type: "unchecked", message: error.message };
  }
  const name = { namespace, name: pod.metadata.name };
  const selection = { namespace, fieldSelector: `involvedObject.uid=${pod.metadata.uid}` };
  try {
    for (const startMs = clock.now(); ;) {
      const ageMs = clock.now() - startMs;
      await sleep(clock, Math.min(500, 15 + ageMs / 25));
      signal.throwIfAborted();
      pod = await undefinedIfNotFound(client.get(pods, name));
      // The pods of a dead node are evicted.
      if (!pod || pod.metadata.deletionTimestamp)
        return { type: "unchecked", message: "its pod was deleted", isNodeLost: true };
      const outcome = outcomeOf(pod);
      // The node may learn of a new loaded image just after this pod.
      if (outcome?.type === "failed" && options.isLoaded && ageMs < settleMs) continue;
      if (outcome) return outcome;
      const blocker = ageMs > settleMs && blockerOf(pod, (await client.list(events, selection)).items, ageMs);
      if (blocker) return { type: "unchecked", ...blocker };
    }
  } finally {
    // The next command deletes a pod that is left.
    const deletion = client.delete(pods, name).catch(() => undefined);
    await (options.deletions?.push(deletion) ?? deletion);
  }
}

/** Deletes the pods that an interrupted command left behind. Without `all`, it spares those that a command may be watching. */
export async function deletePullPods(
  { client, clock, namespace, application }: ReleaseContext,
  { all = false } = {},
): Promise<void> {
  const { items } = await client.list(pods, { namespace, labelSelector: `${pullForLabel}=${application}` });
  const isLeft = (pod: Pod): boolean =>
    all || clock.now() - parseTime(pod.metadata.creationTimestamp)! > (outcomeOf(pod) ? 60_000 : pullMsMax);
  await Promise.all(items.filter(isLeft).map(({ metadata }) => undefinedIfNotFound(client.delete(pods, metadata))));
}

function pullPodOf(
  { namespace, application }: ReleaseContext,
  image: string,
  { podSpec, policy, preferredNode }: PullOptions,
): Draft<Pod> {
  const { imagePullPolicy = "IfNotPresent", resources } = podSpec?.containers[0] ?? {};
  const preference = { matchFields: [{ key: "metadata.name", operator: "In" as const, values: [preferredNode!] }] };
  const preferred =
    preferredNode === undefined
      ? undefined
      : { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] };
  const container = {
    name: "pull",
    image,
    imagePullPolicy: policy ?? imagePullPolicy,
    command: ["/dev/null/pull"],
    // A ResourceQuota may require limits. The pod reserves nothing.
    resources: { limits: resources?.limits, requests: { cpu: "0", memory: "0" } },
    securityContext: {
      runAsUser: 65_534,
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
    },
  };
  return {
    metadata: {
      namespace,
      generateName: "pull-",
      labels: { [pullForLabel]: application },
      annotations: { [containerOptionsPrefix + container.name]: JSON.stringify({ inspectImage: true }) },
    },
    spec: {
      affinity: { nodeAffinity: podSpec?.affinity?.nodeAffinity ?? preferred },
      nodeSelector: podSpec?.nodeSelector,
      imagePullSecrets: podSpec?.imagePullSecrets,
      serviceAccountName: podSpec?.serviceAccountName,
      restartPolicy: "Never",
      activeDeadlineSeconds: pullMsMax / 1000,
      // The pod has nothing to shut down, so it can disappear as soon as it is deleted.
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      securityContext: { seccompProfile: { type: "RuntimeDefault" } },
      containers: [container],
    },
  };
}

const descriptionSchema = v.object({
  digest: v.optional(v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/))),
  mayBeLocal: v.optional(v.boolean()),
});

function outcomeOf({ status }: Pod): PullOutcome | undefined {
  const { imageID, state } = status?.containerStatuses?.[0] ?? {};
  const { reason = "", message = "" } = state?.waiting ?? {};
  if (reason === imageInspectedReason)
    return { ...tryDecodeJson(descriptionSchema, message), type: "pulled", description: message };
  // Upstream's kubelet tries to start the container instead.
  if (imageID) return { type: "pulled", description: "", digest: imageID.split("@")[1], mayBeLocal: true };
  if (message && reason.includes("Image")) return { type: "failed", message };
  if (reason.includes("Err") || status?.phase === "Failed")
    return { type: "unchecked", message: message || (status?.message ?? "its node rejected it") };
  return undefined;
}

function blockerOf({ spec, status }: Pod, podEvents: readonly Event[], ageMs: number): Blocker | undefined {
  const scheduled = findCondition(status?.conditions, "PodScheduled");
  if (scheduled?.reason === "Unschedulable") return { message: scheduled.message ?? scheduled.reason };
  const isPulling = podEvents.some(({ reason }) => reason === "Pulling");
  const failure = podEvents.find(
    ({ reason }) => reason === "NodeNotReady" || (reason === "FailedCreatePodSandBox" && !isPulling),
  );
  if (failure) return { message: failure.message ?? failure.reason!, isNodeLost: failure.reason === "NodeNotReady" };
  if (ageMs > silenceMsMax && !isPulling && !status?.containerStatuses)
    return spec.nodeName
      ? { message: `the node ${spec.nodeName} does not respond`, isNodeLost: true }
      : { message: "its pod was not scheduled" };
  return ageMs > pullMsMax ? { message: "the pull did not finish within an hour" } : undefined;
}
