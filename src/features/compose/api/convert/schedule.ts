/** Converts `x-kubun.schedule` into a CronJob. */
import { parseSchedule } from "#api/index.ts";
import type { CronJobSpec, JobSpec } from "#api/types/batch.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { ignoreLostPodsAnnotation } from "#api/application/index.ts";
import type { ComposeService } from "../model.ts";
import { composeLabels, toDnsLabel } from "../names.ts";
import type { ServiceContext } from "./context.ts";
import type { ServiceExtension } from "./extension.ts";

/** A run that is later than this is skipped, so that `start` does not begin last night's work at noon. */
const startingDeadlineSeconds = 600;

export function cronJobSpecOf(context: ServiceContext, job: JobSpec): CronJobSpec {
  const { schedule = "", timezone = "Etc/UTC" } = context.extension;
  checkSchedule(context, job);
  return {
    schedule,
    timeZone: timezone,
    concurrencyPolicy: "Forbid",
    startingDeadlineSeconds,
    // A Job without labels would get its pods' labels, and be taken for one of the project's workloads.
    jobTemplate: {
      metadata: {
        labels: { [composeLabels.scheduledRun]: toDnsLabel(context.name) },
        annotations: { [ignoreLostPodsAnnotation]: "true" },
      },
      spec: job,
    },
  };
}

/** An empty schedule counts too, so that an unset variable is an error and does not run the job at once. */
export const hasSchedule = (service: ComposeService): boolean =>
  (service["x-kubun"] as ServiceExtension | null | undefined)?.schedule !== undefined;

function checkSchedule({ project, name, service, extension, notes, at }: ServiceContext, job: JobSpec): void {
  const reject = (text: string) => notes.reject(at("x-kubun", "schedule"), text);
  const parsed = parseSchedule(extension.schedule ?? "");
  if (typeof parsed === "string") reject(`${parsed}; use a cron expression such as "30 3 * * *"`);
  if (service.ports?.length || extension.host)
    reject("a scheduled service cannot serve requests; remove its ports and its host");
  if (job.completions !== 1 || service.deploy?.mode === "global")
    reject("a scheduled service runs one container at a time; remove its replicas and its mode");
  for (const [other, { depends_on: dependencies = {} }] of Object.entries(project.services)) {
    const { condition = "service_started" } = getKey(dependencies, name) ?? {};
    if (condition !== "service_started")
      reject(`${other} cannot wait for a scheduled service; remove the condition ${condition}`);
  }
}
