/** `agent create job` and `agent create cronjob`. */
import { resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import type { CronJob, Job, JobSpec } from "#api/types/batch.v1.ts";
import { targetObjectName, parseResourceTargets } from "#cli/arguments/targets.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { openSession, type Session } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createJobCommand = defineCommand("job <name> [command...]", "create a Job")
  .usage("NAME --image IMAGE [flags] [-- COMMAND [ARGUMENT...]]")
  .option("--image <name>", "container image")
  .option("--from <cronjob>", "run a CronJob's Job now, as in cronjob/report")
  .with(createFlags)
  .examples("agent create job hello --image busybox -- echo hello", "agent create job now --from cronjob/report")
  .runs("non-destructive", async (io, name, command, options) => {
    const { image, from } = options;
    if (from === undefined) {
      const spec = jobSpecOf(name, image, command, "Never");
      const object: Draft<Job> = { apiVersion: "batch/v1", kind: "Job", metadata: { name }, spec, status: {} };
      await createObject(io, options, { object });
      return;
    }
    if (image !== undefined || command.length > 0) throw new UsageError("--from takes neither --image nor a command");
    const session = await openSession(io, options);
    await createObject(io, options, { object: jobFrom(name, await readCronJob(session, from)), session });
  });

export const createCronJobCommand = defineCommand("cronjob <name> [command...]", "create a CronJob")
  .alias("cj")
  .usage("NAME --image IMAGE --schedule SCHEDULE [flags] [-- COMMAND [ARGUMENT...]]")
  .option("--image <name>", "container image")
  .option("--schedule <cron>", "when to run, in cron syntax")
  .choice("--restart <policy>", "OnFailure (default) or Never", ["OnFailure", "Never"])
  .with(createFlags)
  .examples("agent create cronjob report --image busybox --schedule '0 6 * * *' -- date")
  .runs("non-destructive", async (io, name, command, options) => {
    const { image, schedule, restart = "OnFailure" } = options;
    if (schedule === undefined) throw new UsageError("specify when to run, as in --schedule '0 6 * * *'");
    const spec = { schedule, jobTemplate: { metadata: { name }, spec: jobSpecOf(name, image, command, restart) } };
    const object: Draft<CronJob> = { apiVersion: "batch/v1", kind: "CronJob", metadata: { name }, spec, status: {} };
    await createObject(io, options, { object });
  });

function jobSpecOf(
  name: string,
  image: string | undefined,
  command: readonly string[],
  restartPolicy: "Never" | "OnFailure",
): JobSpec {
  if (image === undefined) throw new UsageError("specify an image, as in --image busybox");
  const container = { name, image, ...(command.length > 0 && { command: [...command] }), resources: {} };
  return { template: { metadata: {}, spec: { containers: [container], restartPolicy } } };
}

async function readCronJob(session: Session, reference: string): Promise<CronJob> {
  const [target] = await parseResourceTargets(session, [reference]);
  if (target?.name === undefined || target.resource.kind !== "CronJob")
    throw new UsageError("--from takes a CronJob, as in --from cronjob/report");
  return session.client.get(resourceReferences.cronJobs, targetObjectName(session, { ...target, name: target.name }));
}

function jobFrom(name: string, cronJob: CronJob): Draft<Job> {
  const { metadata: { labels, annotations } = {}, spec } = cronJob.spec.jobTemplate;
  const owner = { apiVersion: "batch/v1", kind: "CronJob", name: cronJob.metadata.name, uid: cronJob.metadata.uid };
  const metadata = {
    name,
    ...(labels && { labels }),
    annotations: { "cronjob.kubernetes.io/instantiate": "manual", ...annotations },
    ownerReferences: [{ ...owner, controller: true }],
  };
  return { apiVersion: "batch/v1", kind: "Job", metadata, spec, status: {} };
}
