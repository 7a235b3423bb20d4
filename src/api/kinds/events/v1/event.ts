/** Events in the group events.k8s.io: the same stored objects as core/v1, with other field names and stricter rules. */
import { getKey } from "#lib/base/index.ts";
import { eventColumns, eventFields, validateEvent } from "../../core/v1/event.ts";
import type { Draft, KubeObject } from "#api/meta/object.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type { Event as CoreEvent } from "#api/types/core.v1.ts";
import type { Event } from "#api/types/events.v1.ts";

export const newEvents = defineResource<Event>({
  group: "events.k8s.io",
  version: "v1",
  kind: "Event",
  plural: "events",
  shortNames: ["ev"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  allowsCreateOnUpdate: true,
  storedAs: { group: "", plural: "events" },
  toStored,
  fromStored,
  validate: (event) => validateEvent(toStored(event)),
  validateCreate,
  validateUpdate,
  selectableFields: (event) => {
    const fields = eventFields(toStored(event));
    const named: Record<string, string> = {
      reason: fields["reason"] ?? "",
      reportingController: fields["reportingComponent"] ?? "",
      type: fields["type"] ?? "",
    };
    for (const [field, value] of Object.entries(fields)) {
      if (field.startsWith("involvedObject.")) named[field.replace("involvedObject", "regarding")] = value;
    }
    return named;
  },
  columns: eventColumns().map((column): TableColumn<Draft<Event>> => ({
    ...column,
    value: (event, nowMs) => column.value(toStored(event), nowMs),
  })),
});

/** Maps events.k8s.io/v1 field names to those in the stored object. All other fields have the same name in both. */
const renamed = {
  regarding: "involvedObject",
  note: "message",
  reportingController: "reportingComponent",
  deprecatedSource: "source",
  deprecatedFirstTimestamp: "firstTimestamp",
  deprecatedLastTimestamp: "lastTimestamp",
  deprecatedCount: "count",
} as const satisfies { readonly [name in keyof Draft<Event>]?: keyof CoreEvent };

const restored = Object.fromEntries(Object.entries(renamed).map(([here, stored]) => [stored, here]));

function toStored(event: Draft<Event>): Draft<CoreEvent> {
  const stored = rename(event, renamed);
  return { ...stored, apiVersion: "v1", kind: "Event" } as unknown as Draft<CoreEvent>;
}

function fromStored(stored: KubeObject): Draft<Event> {
  return { ...rename(stored, restored), apiVersion: "events.k8s.io/v1", kind: "Event" } as unknown as Draft<Event>;
}

function rename(object: object, names: Readonly<Record<string, string>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(object).map(([field, value]) => [getKey(names, field) ?? field, value]));
}

function validateCreate(event: Draft<Event>): FieldError[] {
  const errors = validateSeries(event);
  if (!event.eventTime) errors.push(required("eventTime"));
  if (event.type !== "Normal" && event.type !== "Warning") {
    errors.push(invalidValue("type", "", `has invalid value: ${event.type ?? ""}`));
  }
  const source = event.deprecatedSource;
  if (event.deprecatedFirstTimestamp) errors.push(invalidValue("firstTimestamp", "", "needs to be unset"));
  if (event.deprecatedLastTimestamp) errors.push(invalidValue("lastTimestamp", "", "needs to be unset"));
  if (event.deprecatedCount) errors.push(invalidValue("count", "", "needs to be unset"));
  if (source?.component || source?.host) errors.push(invalidValue("source", "", "needs to be unset"));
  return errors;
}

function validateSeries({ series }: Draft<Event>): FieldError[] {
  if (!series) return [];
  const errors: FieldError[] = [];
  if ((series.count ?? 0) < 2) errors.push(invalidValue("series.count", "", "should be at least 2"));
  if (!series.lastObservedTime) errors.push(required("series.lastObservedTime"));
  return errors;
}

/** Only an Event's series may change. These are the stored object's field names. */
const fixedFields = [
  "involvedObject",
  "reason",
  "message",
  "source",
  "firstTimestamp",
  "lastTimestamp",
  "count",
  "type",
  "eventTime",
  "action",
  "related",
] as const;

function validateUpdate(next: Draft<Event>, old: Draft<Event>): FieldError[] {
  const after = toStored(next);
  const before = toStored(old);
  return [
    ...(semanticallyEqual(next.series, old.series) ? [] : validateSeries(next)),
    ...fixedFields.flatMap((field) => validateImmutable(after[field], before[field], field)),
    ...validateImmutable(after.reportingComponent, before.reportingComponent, "reportingController"),
    ...validateImmutable(after.reportingInstance, before.reportingInstance, "reportingInstance"),
  ];
}
