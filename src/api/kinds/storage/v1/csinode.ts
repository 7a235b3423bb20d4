import type { Draft } from "#api/meta/object.ts";
import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, numberColumn } from "../../columns.ts";
import { validateCounts, validateQualifiedName } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { byteLength } from "#api/meta/names.ts";
import { duplicate, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { CSINode, CSINodeDriver } from "#api/types/storage.v1.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";

const nodeIdLengthMax = 256;

export const csiNodes = defineResource<CSINode>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "CSINode",
  plural: "csinodes",
  namespaced: false,
  returnsDeleted: true,
  allowsUnconditionalUpdate: false,
  validate: ({ spec }) => {
    const drivers = spec?.drivers ?? [];
    const isRepeated = duplicateChecker(drivers.map(({ name }) => name));
    return drivers.flatMap((driver, index) => [
      ...validateDriver(driver, `spec.drivers[${index}]`),
      ...(isRepeated(index) ? [duplicate(`spec.drivers[${index}].name`, driver.name)] : []),
    ]);
  },
  validateUpdate,
  columns: [
    nameColumn,
    numberColumn("Drivers", "CSI drivers on the node", ({ spec }) => spec?.drivers?.length ?? 0),
    ageColumn,
  ],
});

function validateDriver(
  { name, nodeID = "", topologyKeys = [], allocatable }: CSINodeDriver,
  path: string,
): FieldError[] {
  const errors = [
    ...validateDriverName(name ?? "", `${path}.name`),
    ...(nodeID === "" ? [required(`${path}.nodeID`)] : []),
  ];
  if (byteLength(nodeID) > nodeIdLengthMax) {
    errors.push(invalidValue(`${path}.nodeID`, nodeID, `must be ${nodeIdLengthMax} characters or less`));
  }
  const isRepeated = duplicateChecker(topologyKeys);
  return [
    ...errors,
    ...validateCounts(allocatable, ["count"], `${path}.allocatable`),
    ...topologyKeys.flatMap((key, index) => [
      ...(key === "" ? [required(path)] : []),
      ...(isRepeated(index) ? [duplicate(path, key)] : []),
      ...validateQualifiedName(key, path),
    ]),
  ];
}

/** The entry of a driver is immutable, except for the number of allocatable volumes. */
function validateUpdate(next: Draft<CSINode>, old: Draft<CSINode>): FieldError[] {
  const before = new Map((old.spec?.drivers ?? []).map((driver) => [driver.name, frozenPart(driver)]));
  return (next.spec?.drivers ?? [])
    .filter((driver) => before.has(driver.name) && !semanticallyEqual(frozenPart(driver), before.get(driver.name)))
    .map((driver) => invalidValue("CSINodeDriver", driver, "field is immutable"));
}

function frozenPart(driver: CSINodeDriver): object {
  const { allocatable: _, ...rest } = driver;
  return rest;
}
