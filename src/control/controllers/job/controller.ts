/**
 * The Job controller. Executes the plan from plan.ts.
 *
 * @see k8s.io/kubernetes/pkg/controller/job
 */
import { controllerOf, keyOf } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch, type PolicyRule } from "../controller.ts";
import { createOwnedPods } from "../shared/owned-pods.ts";
import { createPodControl } from "../shared/pod-control.ts";
import { childrenOf, indexPods } from "../shared/pods.ts";
import { undefinedIfNotFound, removeFinalizer, writeAll, writeStatus } from "../shared/writes.ts";
import type { RecentFailures } from "./backoff.ts";
import { hasTrackingFinalizer, trackingFinalizer } from "./job-pod.ts";
import { isJobFinished } from "./outcome.ts";
import { planJob } from "./plan.ts";

const { jobs: jobResource, pods: podResource } = resourceReferences;

/** Jobs with a different `managedBy` value belong to another controller. */
const ownName = "kubernetes.io/job-controller";

const permissions: readonly PolicyRule[] = [
  { apiGroups: ["batch"], resources: ["jobs"], verbs: ["get", "list", "patch", "update", "watch"] },
  { apiGroups: ["batch"], resources: ["jobs/status", "jobs/finalizers"], verbs: ["update"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["create", "delete", "get", "list", "patch", "watch"] },
  eventPermission,
];

export const jobController = defineController({
  name: "job-controller",
  for: jobResource,
  concurrency: 5,
  permissions,
  setUp({ client, world, informers, recorder }, jobs) {
    const pods = indexPods(informers.informer(podResource));
    const podControl = createPodControl({ client, recorder, pods });
    const selectorOf = ({ spec }: Job) => spec?.selector;
    const ownedPods = createOwnedPods({
      client,
      resource: jobResource,
      owners: jobs,
      pods,
      podControl,
      selectorOf,
      finalizer: trackingFinalizer,
    });
    // Counts are added to the stored status, so a stale status would count pods twice.
    const writtenStatuses = createWriteTracker(jobs);
    const recentFailures = new Map<string, RecentFailures>();
    jobs.subscribe(({ type, object }) => {
      if (type === "deleted") recentFailures.delete(object.metadata.uid);
    });

    /** Succeeds even if the pod has changed. A surplus pod that kept its finalizer would count as a failure. */
    async function untrack({ metadata: { name = "", namespace, uid } }: Pod): Promise<void> {
      const patch = { metadata: { uid, "$deleteFromPrimitiveList/finalizers": [trackingFinalizer] } };
      await undefinedIfNotFound(client.patch(podResource, { name, namespace }, patch, { type: "strategic" }));
    }

    return {
      watches: [watch(pods, ownedPods.keysFor)],
      memories: [podControl.written, writtenStatuses],
      async reconcile(job, key) {
        if ((job.spec?.managedBy ?? ownName) !== ownName || podControl.hasPendingDeletions(job)) return;
        const uid = job.metadata.uid;
        // A finished Job neither adopts nor releases pods.
        const owned = isJobFinished(job) ? childrenOf(pods, job.metadata) : await ownedPods.of(key, job);
        const plan = planJob({ job, pods: owned, recentFailures: recentFailures.get(uid), nowMs: world.clock.now() });
        if (plan.recentFailures?.size && jobs.get(key)?.metadata.uid === uid)
          recentFailures.set(uid, plan.recentFailures);
        else recentFailures.delete(uid);
        // A webhook that rejects updates to one pod must not stall the whole Job.
        const stillTracked = new Set([...plan.untrack, ...plan.deleteUncounted].filter(hasTrackingFinalizer));
        const untrackFailure = await writeAll([...stillTracked], async (pod) => {
          await untrack(pod);
          stillTracked.delete(pod);
        }).catch((error: unknown) => ({ error }));
        const surplus = plan.deleteUncounted.filter((pod) => !stillTracked.has(pod));
        const failure =
          (await podControl.delete(job, [...surplus, ...plan.deleteCounted])) ??
          (await podControl.create(key, job, plan.create)) ??
          untrackFailure;
        const written = await writeStatus(client, jobResource, job, plan.status);
        if (written) {
          writtenStatuses.wrote(key, written.metadata.resourceVersion);
          for (const event of plan.events) recorder.event(job, event);
        }
        if (failure) throw failure.error;
        return { requeueAfterMs: plan.requeueAfterMs };
      },
    };
  },
});

/** Removes the tracking finalizer from pods whose Job has been deleted or has released them. */
export const jobOrphansController = defineController({
  name: "job-orphans",
  identity: "job-controller",
  for: podResource,
  filter: hasTrackingFinalizer,
  concurrency: 2,
  permissions,
  setUp({ client, informers }, pods) {
    const jobs = informers.informer(jobResource);
    indexPods(pods);

    async function exists({ name, uid }: OwnerReference, namespace: string | undefined): Promise<boolean> {
      if (jobs.get(`${namespace}/${name}`)?.metadata.uid === uid) return true;
      return (await undefinedIfNotFound(client.get(jobResource, { name, namespace })))?.metadata.uid === uid;
    }

    return {
      watches: [watch(jobs, (job) => childrenOf(pods, job.metadata).filter(hasTrackingFinalizer).map(keyOf))],
      async reconcile(pod) {
        const owner = controllerOf(pod);
        if (!hasTrackingFinalizer(pod)) return;
        const isOfJob = owner?.apiVersion === "batch/v1" && owner.kind === "Job";
        if (owner && (!isOfJob || (await exists(owner, pod.metadata.namespace)))) return;
        await removeFinalizer(client, podResource, pod, trackingFinalizer);
      },
    };
  },
});
