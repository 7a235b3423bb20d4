import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn, orNone, textColumn } from "../../columns.ts";
import { validateCounts, validateOneOf } from "#api/meta/checks.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatAge } from "#api/meta/time.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { CronJob, CronJobSpec, JobSpec, JobTemplateSpec } from "#api/types/batch.v1.ts";
import { templateColumns } from "../../apps/v1/replicas.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { hostnameWarnings, templateWarnings } from "../../core/v1/pod/warnings.ts";
import { setPodFailurePolicyDefaults, validateJobSpec } from "./job/validate-spec.ts";
import { isTimeZone, parseSchedule } from "./schedule.ts";

/** A Job's name is its CronJob's name plus 11 characters for the scheduled minute. */
const nameLengthMax = 52;

export const cronJobs = defineResource<CronJob>({
  group: "batch",
  version: "v1",
  kind: "CronJob",
  plural: "cronjobs",
  shortNames: ["cj"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("CronJob")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (!spec) return;
    spec.concurrencyPolicy ||= "Allow";
    spec.suspend ??= false;
    spec.successfulJobsHistoryLimit ??= 3;
    spec.failedJobsHistoryLimit ??= 1;
    const job = spec.jobTemplate?.spec;
    if (!job) return;
    setPodFailurePolicyDefaults(job);
    setPodTemplateDefaults(job.template);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ spec }) => validateSpec(spec ?? ({} as CronJobSpec), "spec"),
  validateCreate: ({ metadata, spec }) => [
    ...(spec?.schedule?.includes("TZ") ? [zoneInSchedule(spec.schedule)] : []),
    ...validateTimeZone(spec?.timeZone, "spec.timeZone"),
    ...((metadata.name ?? "").length > nameLengthMax
      ? [invalidValue("metadata.name", metadata.name, `must be no more than ${nameLengthMax} characters`)]
      : []),
  ],
  validateUpdate: (next, old) => {
    const { schedule = "", timeZone } = next.spec ?? ({} as CronJobSpec);
    const errors = timeZone === old.spec?.timeZone ? [] : validateTimeZone(timeZone, "spec.timeZone");
    if (!schedule.includes("TZ")) return errors;
    if (!old.spec?.schedule?.includes("TZ")) return [zoneInSchedule(schedule), ...errors];
    if (timeZone === undefined) return errors;
    const detail = "cannot use both timeZone field and TZ or CRON_TZ in schedule";
    return [invalidValue("spec.schedule", schedule, detail), ...errors];
  },
  columns: [
    nameColumn,
    textColumn("Schedule", "Cron schedule", ({ spec }) => spec?.schedule ?? ""),
    textColumn("Timezone", "Time zone of the schedule", ({ spec }) => orNone(spec?.timeZone)),
    {
      name: "Suspend",
      type: "boolean",
      description: "Whether the schedule is suspended",
      priority: 0,
      value: ({ spec }) => (spec?.suspend === undefined ? "<unset>" : spec.suspend ? "True" : "False"),
    },
    numberColumn("Active", "Number of running Jobs", ({ status }) => status?.active?.length ?? 0),
    textColumn("Last Schedule", "Time since the last scheduled run", ({ status }, nowMs) =>
      status?.lastScheduleTime ? formatAge(status.lastScheduleTime, nowMs) : "<none>",
    ),
    ageColumn,
    ...templateColumns.map((column) => ({
      ...column,
      value: ({ spec }: Draft<CronJob>, nowMs: number) =>
        column.value(spec?.jobTemplate?.spec ? { spec: spec.jobTemplate.spec } : {}, nowMs),
    })),
  ],
  warnings: (next, old) => [
    ...hostnameWarnings(next, old),
    ...templateWarnings(
      next.spec?.jobTemplate?.spec?.template,
      old?.spec?.jobTemplate?.spec?.template,
      "spec.jobTemplate.spec.template",
    ),
    ...(next.spec?.schedule?.includes("TZ")
      ? [
          "CRON_TZ or TZ used in spec.schedule is not officially supported, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details",
        ]
      : []),
  ],
});

const zoneInSchedule = (schedule: string): FieldError =>
  invalidValue("spec.schedule", schedule, "cannot use TZ or CRON_TZ in schedule, use timeZone field instead");

function validateSpec(spec: CronJobSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const parsed = spec.schedule ? parseSchedule(spec.schedule) : undefined;
  if (!spec.schedule) errors.push(required(`${path}.schedule`));
  else if (typeof parsed === "string") errors.push(invalidValue(`${path}.schedule`, spec.schedule, parsed));
  return [
    ...errors,
    ...validateCounts(spec, ["startingDeadlineSeconds"], path),
    ...validateOneOf(`${path}.concurrencyPolicy`, spec.concurrencyPolicy, ["Allow", "Forbid", "Replace"]),
    ...validateTemplate(spec.jobTemplate ?? {}, `${path}.jobTemplate`),
    ...validateCounts(spec, ["successfulJobsHistoryLimit", "failedJobsHistoryLimit"], path),
  ];
}

function validateTemplate({ spec = {} as JobSpec }: JobTemplateSpec, path: string): FieldError[] {
  const errors = validateJobSpec(spec, `${path}.spec`);
  if (spec.selector)
    errors.push(invalidValue(`${path}.spec.selector`, spec.selector, "`selector` will be auto-generated"));
  if (spec.manualSelector) errors.push(notSupported(`${path}.spec.manualSelector`, true, ["nil", "false"]));
  return errors;
}

/**
 * The pattern follows IANA's rules for one component of a time zone's name. Old names also have digits and plus signs.
 */
const zonePart = /^(?!-|\.\.?$)[A-Za-z._0-9+-]{1,14}$/;

function validateTimeZone(zone: string | undefined, path: string): FieldError[] {
  if (zone === undefined) return [];
  if (zone === "") return [invalidValue(path, zone, "timeZone must be nil or non-empty string")];
  const unknown = invalidValue(path, zone, `unknown time zone ${zone}`);
  if (!zone.split("/").every((part) => zonePart.test(part))) return [unknown];
  if (zone.toLowerCase() === "local") {
    const detail = "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones";
    return [invalidValue(path, zone, detail)];
  }
  return isTimeZone(zone) ? [] : [unknown];
}
