import { duplicateChecker } from "#lib/base/index.ts";
import { checkDns1123Label, checkDns1123Subdomain, checkPathSegment } from "#api/meta/names.ts";
import { duplicate, type FieldError, forbiddenField, invalidValue, required, tooMany } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type { PodGroupTemplate, TypedLocalObjectReference, Workload } from "#api/types/scheduling.v1beta1.ts";
import { ageColumn, nameColumn } from "../../columns.ts";
import { defineResource } from "../../resource-definition.ts";
import { validatePodGroupSpec, withoutGangMinCount } from "./podgroup.ts";

/**
 * A Workload holds the templates from which its controller creates PodGroups. The scheduler reads only the PodGroups.
 */
export const workloads = defineResource<Workload>({
  group: "scheduling.k8s.io",
  version: "v1beta1",
  kind: "Workload",
  plural: "workloads",
  namespaced: true,
  roles: { read: "view", write: "edit" },
  allowsUnconditionalUpdate: false,
  validate: ({ spec }) => [...validateController(spec?.controllerRef), ...validateTemplates(spec?.podGroupTemplates)],
  validateUpdate: ({ spec: next }, { spec: old }) => [
    ...validateImmutable(next?.controllerRef, old?.controllerRef, "spec.controllerRef"),
    ...validateTemplatesUpdate(next?.podGroupTemplates, old?.podGroupTemplates),
  ],
  columns: [nameColumn, ageColumn],
});

type Templates = readonly PodGroupTemplate[];

const templatesPath = "spec.podGroupTemplates";
const templatesMax = 8;
/** Higher priorities are reserved for the system. */
const priorityMax = 1_000_000_000;

function validateController(controller: TypedLocalObjectReference | undefined): FieldError[] {
  if (controller === undefined) return [];
  const { apiGroup, kind, name } = controller;
  return [
    ...(apiGroup ? validateName(apiGroup, checkDns1123Subdomain, "spec.controllerRef.apiGroup") : []),
    ...validateName(kind, checkPathSegment, "spec.controllerRef.kind"),
    ...validateName(name, checkPathSegment, "spec.controllerRef.name"),
  ];
}

function validateTemplates(templates: Templates = []): FieldError[] {
  if (templates.length === 0) {
    return [invalidValue("spec", "", "must specify one of: `podGroupTemplates`, `compositePodGroupTemplates`")];
  }
  if (templates.length > templatesMax) return [tooMany(templatesPath, templates.length, templatesMax)];
  const priorities = new Set(
    templates.map(({ priorityClassName = "", priority }) => `${priorityClassName} ${priority}`),
  );
  const errors = priorities.size > 1 ? [invalidValue("spec", null, "detected multiple priority configurations")] : [];
  const isRepeated = duplicateChecker(templates.map(({ name }) => name));
  for (const [index, template] of templates.entries()) {
    const path = `${templatesPath}[${index}]`;
    if (isRepeated(index)) errors.push(duplicate(path, template));
    errors.push(...validateTemplate(template, path));
  }
  return errors;
}

function validateTemplate(template: PodGroupTemplate, path: string): FieldError[] {
  const { name, priorityClassName, priority = 0 } = template;
  const errors = [...validateName(name, checkDns1123Label, `${path}.name`), ...validatePodGroupSpec(template, path)];
  if (priorityClassName) {
    errors.push(...validateName(priorityClassName, checkDns1123Subdomain, `${path}.priorityClassName`));
  }
  if (priority > priorityMax) {
    errors.push(invalidValue(`${path}.priority`, priority, `must be less than or equal to ${priorityMax}`));
  }
  return errors;
}

function validateName(name: string | undefined, check: (name: string) => string[], path: string): FieldError[] {
  return name ? check(name).map((message) => invalidValue(path, name, message)) : [required(path)];
}

const fixedFields = ["schedulingPolicy", "disruptionMode", "priorityClassName", "priority"] as const;

function validateTemplatesUpdate(next: Templates = [], old: Templates = []): FieldError[] {
  const errors = next.flatMap((template, index) => {
    const path = `${templatesPath}[${index}]`;
    const before = old.find(({ name }) => name === template.name);
    if (!before) return [forbiddenField(path, "item may not be added")];
    return fixedFields.flatMap((field) =>
      validateImmutable(withoutGangMinCount(template)[field], withoutGangMinCount(before)[field], `${path}.${field}`),
    );
  });
  const hasLostOne = old.some((before) => !next.some(({ name }) => name === before.name));
  return hasLostOne ? [...errors, forbiddenField(templatesPath, "item may not be removed")] : errors;
}
