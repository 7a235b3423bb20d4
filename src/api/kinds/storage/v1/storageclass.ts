import type { Draft } from "#api/meta/object.ts";
import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateOneOf } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { canonicalJson } from "#api/meta/hash.ts";
import { validateLabelName } from "#api/meta/labels.ts";
import { duplicate, forbiddenField, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { TopologySelectorLabelRequirement, TopologySelectorTerm } from "#api/types/core.v1.ts";
import type { StorageClass } from "#api/types/storage.v1.ts";
import { validateParameters, validateProvisioner } from "./parameters.ts";

const defaultAnnotations = [
  "storageclass.kubernetes.io/is-default-class",
  "storageclass.beta.kubernetes.io/is-default-class",
];

export const storageClasses = defineResource<StorageClass>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "StorageClass",
  plural: "storageclasses",
  shortNames: ["sc"],
  namespaced: false,
  returnsDeleted: true,
  defaults: (storageClass) => {
    storageClass.reclaimPolicy ??= "Delete";
    storageClass.volumeBindingMode ??= "Immediate";
  },
  validate: ({ provisioner, parameters, reclaimPolicy, volumeBindingMode, allowedTopologies }) => [
    ...validateProvisioner(provisioner, "provisioner"),
    ...validateParameters(parameters, "parameters"),
    ...(reclaimPolicy && reclaimPolicy !== "Delete" && reclaimPolicy !== "Retain"
      ? [notSupported("reclaimPolicy", reclaimPolicy, ["Delete", "Retain"])]
      : []),
    ...validateOneOf("volumeBindingMode", volumeBindingMode, ["Immediate", "WaitForFirstConsumer"]),
    ...validateTopologies(allowedTopologies ?? [], "allowedTopologies"),
  ],
  validateUpdate: (next, old) => [
    ...(["parameters", "provisioner", "reclaimPolicy"] as const)
      .filter((field) => !semanticallyEqual(next[field], old[field], field))
      .map((field) => forbiddenField(field, `updates to ${field} are forbidden.`)),
    ...validateImmutable(next.volumeBindingMode, old.volumeBindingMode, "volumeBindingMode"),
  ],
  columns: [
    { ...nameColumn, value: nameText },
    textColumn("Provisioner", "Provisioner of the volumes", ({ provisioner }) => provisioner ?? ""),
    textColumn(
      "ReclaimPolicy",
      "What happens to a volume when its claim is deleted",
      ({ reclaimPolicy }) => reclaimPolicy ?? "Delete",
    ),
    textColumn(
      "VolumeBindingMode",
      "When volumes are bound and provisioned",
      ({ volumeBindingMode }) => volumeBindingMode ?? "<unset>",
    ),
    {
      ...textColumn("AllowVolumeExpansion", "Whether volumes can be expanded", () => ""),
      value: ({ allowVolumeExpansion }) => allowVolumeExpansion ?? false,
    },
    ageColumn,
  ],
});

function nameText({ metadata }: Draft<StorageClass>): string {
  const isDefault = defaultAnnotations.some((each) => metadata.annotations?.[each] === "true");
  return `${metadata.name ?? ""}${isDefault ? " (default)" : ""}`;
}

function validateTopologies(terms: readonly TopologySelectorTerm[], path: string): FieldError[] {
  const meanings = terms.map((term) =>
    canonicalJson(
      Object.fromEntries((term.matchLabelExpressions ?? []).map(({ key, values }) => [key, values?.toSorted() ?? []])),
    ),
  );
  const isRepeated = duplicateChecker(meanings);
  return terms.flatMap((term, index) => {
    const field = `${path}[${index}].matchLabelExpressions`;
    const errors = validateTerm(term, field);
    if (isRepeated(index)) errors.push(duplicate(field, ""));
    return errors;
  });
}

function validateTerm({ matchLabelExpressions = [] }: TopologySelectorTerm, path: string): FieldError[] {
  if (matchLabelExpressions.length === 0) return [required(path)];
  const isRepeated = duplicateChecker(matchLabelExpressions.map(({ key }) => key));
  return matchLabelExpressions.flatMap((each, index) => [
    ...validateRequirement(each, `${path}[${index}]`),
    ...(isRepeated(index) ? [duplicate(`${path}[${index}].key`, each.key)] : []),
  ]);
}

function validateRequirement(
  { key, values = [] }: Partial<TopologySelectorLabelRequirement>,
  path: string,
): FieldError[] {
  const isRepeated = duplicateChecker(values);
  return [
    ...(values.length === 0 ? [required(`${path}.values`)] : []),
    ...values.flatMap((value, index) => (isRepeated(index) ? [duplicate(`${path}.values[${index}]`, value)] : [])),
    ...validateLabelName(key ?? "", `${path}.key`),
  ];
}
