/** An APIService maps an API group version to the Service that serves it. Without a Service, it is served locally. */
import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateDns1123Subdomain, validateRequired } from "#api/meta/checks.ts";
import { findCondition } from "#api/meta/conditions.ts";
import { checkDns1035Label, checkPathSegment, checkPortNumber } from "#api/meta/names.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatTime } from "#api/meta/time.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import type { APIService, APIServiceSpec, ServiceReference } from "#api/types/apiregistration.v1.ts";

const groupPriorityMax = 20_000;
const versionPriorityMax = 1000;
const statuses = ["True", "False", "Unknown"];

export const apiServices = defineResource<APIService>({
  group: "apiregistration.k8s.io",
  version: "v1",
  kind: "APIService",
  plural: "apiservices",
  categories: ["api-extensions"],
  namespaced: false,
  allowsUnconditionalUpdate: false,
  subresources: [statusSubresource("APIService")],
  validateName: checkPathSegment,
  defaults: ({ spec }) => {
    if (spec?.service) spec.service.port ??= 443;
  },
  ...separateStatusStrategy,
  prepareForCreate: (apiService, { nowMs }) => {
    apiService.status = {};
    if (apiService.spec?.service) return;
    const condition = {
      type: "Available",
      status: "True",
      reason: "Local",
      message: "Local APIServices are always available",
      lastTransitionTime: formatTime(nowMs),
    };
    apiService.status.conditions = [condition];
  },
  validate: ({ metadata, spec }) => [
    ...validateNameFits(metadata.name ?? "", spec ?? ({} as APIServiceSpec)),
    ...validateSpec(spec ?? ({} as APIServiceSpec), "spec"),
  ],
  validateStatusUpdate: ({ status }) =>
    (status?.conditions ?? []).flatMap((condition, index) =>
      statuses.includes(condition.status)
        ? []
        : [notSupported(`status.conditions[${index}].status`, condition.status, statuses)],
    ),
  columns: [
    nameColumn,
    textColumn("Service", "Service that serves the group version", ({ spec }) =>
      spec?.service ? `${spec.service.namespace ?? ""}/${spec.service.name ?? ""}` : "Local",
    ),
    textColumn("Available", "Whether the service is available", availableText),
    ageColumn,
  ],
});

function availableText({ status }: Draft<APIService>): string {
  const condition = findCondition(status?.conditions, "Available");
  if (!condition) return "Unknown";
  if (condition.status === "True" || !condition.reason) return condition.status;
  return `${condition.status} (${condition.reason})`;
}

function validateNameFits(name: string, { group = "", version = "" }: APIServiceSpec): FieldError[] {
  const needed = `${version}.${group}`;
  if (name === needed || checkPathSegment(name).length > 0) return [];
  return [invalidValue("metadata.name", name, `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(needed)}`)];
}

function validateSpec(spec: APIServiceSpec, path: string): FieldError[] {
  const { group = "", version = "", groupPriorityMinimum = 0, versionPriority = 0 } = spec;
  const errors: FieldError[] = [];
  if (group !== "") errors.push(...validateDns1123Subdomain(group, `${path}.group`));
  else if (version !== "v1") {
    errors.push(required(`${path}.group`, "only v1 may have an empty group and it better be legacy kube"));
  }
  errors.push(...toInvalidFieldErrors(`${path}.version`, version, checkDns1035Label(version)));
  const inRange = (field: "groupPriorityMinimum" | "versionPriority", value: number, max: number) => {
    if (value > 0 && value <= max) return;
    errors.push(invalidValue(`${path}.${field}`, value, `must be positive and less than ${max}`));
  };
  inRange("groupPriorityMinimum", groupPriorityMinimum, groupPriorityMax);
  inRange("versionPriority", versionPriority, versionPriorityMax);
  return [...errors, ...(spec.service ? validateRemote(spec, spec.service, path) : validateLocal(spec, path))];
}

function validateLocal({ caBundle = "", insecureSkipTLSVerify }: APIServiceSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (caBundle !== "") {
    const bytes = Math.floor((caBundle.replace(/(?<!=)=+$/, "").length * 3) / 4);
    errors.push(invalidValue(`${path}.caBundle`, `${bytes} bytes`, "local APIServices may not have a caBundle"));
  }
  if (insecureSkipTLSVerify) {
    const detail = "local APIServices may not have insecureSkipTLSVerify";
    errors.push(invalidValue(`${path}.insecureSkipTLSVerify`, true, detail));
  }
  return errors;
}

function validateRemote(spec: APIServiceSpec, service: ServiceReference, path: string): FieldError[] {
  const errors = [
    ...validateRequired(service.namespace, `${path}.service.namespace`),
    ...validateRequired(service.name, `${path}.service.name`),
  ];
  const port = service.port ?? 0;
  const messages = checkPortNumber(port);
  if (messages.length > 0) {
    errors.push(invalidValue(`${path}.service.port`, port, `port is not valid: ${messages.join(",")}`));
  }
  if (spec.insecureSkipTLSVerify && spec.caBundle) {
    const detail = "may not be true if caBundle is present";
    errors.push(invalidValue(`${path}.insecureSkipTLSVerify`, true, detail));
  }
  return errors;
}
