/**
 * Creates Jobs when CronJobs are due.
 *
 * @see k8s.io/kubernetes/pkg/controller/cronjob
 */
import { type Draft, isNamespaceTerminating, controllerOf, isControlledBy, isReason } from "#api/index.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { byControllerUid, childrenOf, controllerUidIndex } from "../shared/pods.ts";
import { writeAll, writeStatus } from "../shared/writes.ts";
import { planCronJob, jobReferenceOf } from "./plan.ts";

const { cronJobs: cronJobResource, jobs: jobResource } = resourceReferences;

/** Maximum requeue delay, because the clock can be adjusted and time zone rules can change. */
const requeueMaxMs = 3_600_000;

export const cronJobController = defineController({
  name: "cronjob-controller",
  for: cronJobResource,
  concurrency: 5,
  permissions: [
    { apiGroups: ["batch"], resources: ["cronjobs"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["batch"], resources: ["cronjobs/status", "cronjobs/finalizers"], verbs: ["update"] },
    { apiGroups: ["batch"], resources: ["jobs"], verbs: ["create", "delete", "get", "list", "watch"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, cronJobs) {
    const jobs = informers.informer(jobResource);
    jobs.addIndex(byControllerUid, controllerUidIndex);
    const writtenJobs = createWriteTracker(jobs);
    const writtenStatuses = createWriteTracker(cronJobs);

    /** Returns undefined if the namespace is terminating. */
    async function create(key: string, cronJob: CronJob, wanted: Draft<Job>): Promise<Job | undefined> {
      const { name, namespace } = wanted.metadata;
      try {
        const job = await client.create(jobResource, wanted);
        writtenJobs.wrote(key, job.metadata.resourceVersion);
        recorder.event(cronJob, { type: "Normal", reason: "SuccessfulCreate", message: `Created job ${name}` });
        return job;
      } catch (error) {
        if (isNamespaceTerminating(error)) return undefined;
        if (isReason(error, "AlreadyExists")) {
          const present = await client.get(jobResource, { name: name!, namespace });
          if (isControlledBy(present, cronJob)) return present;
        }
        const message = `Error creating job: ${errorMessage(error)}`;
        recorder.event(cronJob, { type: "Warning", reason: "FailedCreate", message });
        throw error;
      }
    }

    async function remove(cronJob: CronJob, job: Job): Promise<void> {
      const { name, namespace, uid, deletionTimestamp } = job.metadata;
      if (deletionTimestamp) return;
      const options = { propagationPolicy: "Background", preconditions: { uid } } as const;
      try {
        await client.delete(jobResource, { name, namespace }, options);
      } catch (error) {
        if (isReason(error, "NotFound", "Conflict")) return;
        const message = `Deleted job: ${errorMessage(error)}`;
        recorder.event(cronJob, { type: "Warning", reason: "FailedDelete", message });
        throw error;
      }
      recorder.event(cronJob, { type: "Normal", reason: "SuccessfulDelete", message: `Deleted job ${name}` });
    }

    return {
      watches: [watch(jobs, keysForJob)],
      memories: [writtenJobs, writtenStatuses],
      async reconcile(cronJob, key) {
        const owned = childrenOf(jobs, cronJob.metadata);
        const plan = planCronJob({ cronJob, jobs: owned, nowMs: world.clock.now() });
        // Old Jobs go first, which frees quota. If one cannot be deleted, `remove` reports it and the schedule continues.
        await Promise.allSettled([writeAll(plan.remove, (job) => remove(cronJob, job))]);
        for (const job of plan.replace) await remove(cronJob, job);
        const created = plan.create && (await create(key, cronJob, plan.create));
        if (plan.create && !created) return { requeueAfterMs: requeueMaxMs };
        const active = [...(plan.status.active ?? []), ...(created ? [jobReferenceOf(created)] : [])];
        const status = { ...plan.status, ...(active.length > 0 ? { active } : {}) };
        const written = await writeStatus(client, cronJobResource, cronJob, status);
        writtenStatuses.wrote(key, written?.metadata.resourceVersion);
        for (const event of plan.events) recorder.event(cronJob, event);
        return { requeueAfterMs: Math.min(requeueMaxMs, plan.requeueAfterMs ?? requeueMaxMs) };
      },
    };
  },
});

function keysForJob(job: Job): string[] {
  const controller = controllerOf(job);
  return controller?.kind === "CronJob" ? [`${job.metadata.namespace}/${controller.name}`] : [];
}
