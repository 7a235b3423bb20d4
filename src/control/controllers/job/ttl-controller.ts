/**
 * Deletes finished Jobs when their `ttlSecondsAfterFinished` has passed (KEP-592).
 *
 * @see k8s.io/kubernetes/pkg/controller/ttlafterfinished
 */
import { findCondition, parseTime } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { isFutureTimestamp } from "#lib/base/index.ts";
import { defineController } from "../controller.ts";
import { deleteObject } from "../shared/writes.ts";

const jobResource = resourceReferences.jobs;

export const jobTtlController = defineController({
  name: "ttl-after-finished-controller",
  for: jobResource,
  filter: (job) => finishedMs(job) !== undefined,
  concurrency: 2,
  permissions: [{ apiGroups: ["batch"], resources: ["jobs"], verbs: ["delete", "get", "list", "watch"] }],
  setUp: ({ client, world }) => ({
    async reconcile(job) {
      const sinceMs = finishedMs(job);
      if (sinceMs === undefined || job.metadata.deletionTimestamp) return undefined;
      const nowMs = world.clock.now();
      const leftMs = sinceMs + job.spec.ttlSecondsAfterFinished! * 1_000 - nowMs;
      if (leftMs > 0 && !isFutureTimestamp(sinceMs, nowMs)) return { requeueAfterMs: leftMs };
      const { uid, resourceVersion } = job.metadata;
      // Use a resourceVersion precondition, because `ttlSecondsAfterFinished` may have just changed.
      const options = { propagationPolicy: "Foreground", preconditions: { uid, resourceVersion } } as const;
      await deleteObject(client, jobResource, job, options);
      return undefined;
    },
  }),
});

/** Returns the time at which the Job finished, or undefined if it is still running or has no TTL. */
function finishedMs({ spec, status }: Job): number | undefined {
  if (spec?.ttlSecondsAfterFinished === undefined) return undefined;
  const ends = ["Complete", "Failed"].map((type) => findCondition(status?.conditions, type));
  return parseTime(ends.find((each) => each?.status === "True")?.lastTransitionTime);
}
