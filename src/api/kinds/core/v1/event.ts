/** Events in the core group. events.k8s.io/v1 serves the same stored objects, with some fields renamed. */
import type { Draft } from "#api/meta/object.ts";
import { nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { checkQualifiedName, byteLength } from "#api/meta/names.ts";
import { toInvalidFieldErrors, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatAge } from "#api/meta/time.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { defineResource } from "../../resource-definition.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type { Event } from "#api/types/core.v1.ts";

export const events = defineResource<Event>({
  group: "",
  version: "v1",
  kind: "Event",
  plural: "events",
  shortNames: ["ev"],
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "view", write: "edit" },
  // client-go names an Event after its object, such as the ClusterRole `system:node`.
  validateName: checkPathSegment,
  validate: validateEvent,
  selectableFields: eventFields,
  columns: eventColumns(),
});

export function eventFields(event: Draft<Event>): Record<string, string> {
  const object = event.involvedObject ?? {};
  return {
    "involvedObject.apiVersion": object.apiVersion ?? "",
    "involvedObject.fieldPath": object.fieldPath ?? "",
    "involvedObject.kind": object.kind ?? "",
    "involvedObject.name": object.name ?? "",
    "involvedObject.namespace": object.namespace ?? "",
    "involvedObject.resourceVersion": object.resourceVersion ?? "",
    "involvedObject.uid": object.uid ?? "",
    reason: event.reason ?? "",
    reportingComponent: event.reportingComponent ?? "",
    source: event.source?.component || event.reportingComponent || "",
    type: event.type ?? "",
  };
}

export function eventColumns(): readonly TableColumn<Draft<Event>>[] {
  return [
    textColumn("Last Seen", "Time since the last occurrence", lastSeen),
    textColumn("Type", "Normal or Warning", (event) => event.type ?? ""),
    textColumn("Reason", "Reason as one word, for programs", (event) => event.reason ?? ""),
    textColumn("Object", "Object of the event", objectText),
    textColumn("Subobject", "Field of the object", (event) => event.involvedObject?.fieldPath ?? "", {
      wide: true,
    }),
    textColumn("Source", "Component that reported the event", sourceText, { wide: true }),
    textColumn("Message", "Description of the event", (event) => (event.message ?? "").trim()),
    textColumn("First Seen", "Time since the first occurrence", firstSeen, { wide: true }),
    numberColumn("Count", "Number of occurrences", (event) => event.series?.count ?? (event.count || 1), {
      wide: true,
    }),
    { ...nameColumn, priority: 1 },
  ];
}

function firstSeen(event: Draft<Event>, nowMs: number): string {
  return formatAge(event.firstTimestamp || event.eventTime, nowMs);
}

function lastSeen(event: Draft<Event>, nowMs: number): string {
  if (event.series) return formatAge(event.series.lastObservedTime, nowMs);
  return event.lastTimestamp ? formatAge(event.lastTimestamp, nowMs) : firstSeen(event, nowMs);
}

function objectText({ involvedObject }: Draft<Event>): string {
  const kind = (involvedObject?.kind ?? "").toLowerCase();
  return involvedObject?.name ? `${kind}/${involvedObject.name}` : kind;
}

function sourceText(event: Draft<Event>): string {
  const component = event.source?.component || event.reportingComponent || "";
  const instance = event.source?.host || event.reportingInstance || "";
  return instance === "" ? component : `${component}, ${instance}`;
}

const shortTextMax = 128;
const messageMax = 1024;

/** Events with an eventTime follow the stricter rules of events.k8s.io. Older clients do not set it. */
export function validateEvent(event: Draft<Event>): FieldError[] {
  return [...(event.eventTime ? validateNewStyle(event) : validateOldStyle(event)), ...validateNamespace(event)];
}

function validateNamespace({ metadata }: Draft<Event>): FieldError[] {
  return validateDns1123Subdomain(metadata.namespace ?? "", "namespace");
}

function mismatch(event: Draft<Event>): FieldError {
  const value = event.involvedObject?.namespace ?? "";
  return invalidValue("involvedObject.namespace", value, "does not match event.namespace");
}

/** Events for objects without a namespace are in the namespace `default`. */
function validateOldStyle(event: Draft<Event>): FieldError[] {
  const about = event.involvedObject?.namespace ?? "";
  const namespace = event.metadata.namespace ?? "";
  const matches = about === "" ? namespace === "" || namespace === "default" : namespace === about;
  return matches ? [] : [mismatch(event)];
}

function validateNewStyle(event: Draft<Event>): FieldError[] {
  const errors: FieldError[] = [];
  const namespace = event.metadata.namespace ?? "";
  if (!event.involvedObject?.namespace && namespace !== "default" && namespace !== "kube-system") {
    errors.push(mismatch(event));
  }
  const controller = event.reportingComponent ?? "";
  if (controller === "") errors.push(required("reportingController"));
  errors.push(...toInvalidFieldErrors("reportingController", controller, checkQualifiedName(controller)));
  for (const field of ["reportingInstance", "action", "reason"] as const) {
    const text = event[field] ?? "";
    if (text === "") errors.push(required(field));
    if (byteLength(text) > shortTextMax) {
      errors.push(invalidValue(field, "", `can have at most ${shortTextMax} characters`));
    }
  }
  if (byteLength(event.message ?? "") > messageMax) {
    errors.push(invalidValue("message", "", `can have at most ${messageMax} characters`));
  }
  return errors;
}
