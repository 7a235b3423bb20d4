import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { forbiddenField, required } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { VolumeAttributesClass } from "#api/types/storage.v1.ts";
import { validateParameters, validateProvisioner } from "./parameters.ts";

export const volumeAttributesClasses = defineResource<VolumeAttributesClass>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "VolumeAttributesClass",
  plural: "volumeattributesclasses",
  shortNames: ["vac"],
  namespaced: false,
  returnsDeleted: true,
  validate: ({ driverName, parameters }) => [
    ...validateProvisioner(driverName, "driverName"),
    ...validateParameters(parameters, "parameters"),
    ...(Object.keys(parameters ?? {}).length > 0
      ? []
      : [required("parameters", "must contain at least one key/value pair")]),
  ],
  validateUpdate: (next, old) =>
    (["driverName", "parameters"] as const)
      .filter((field) => !semanticallyEqual(next[field], old[field], field))
      .map((field) => forbiddenField(field, `updates to ${field} are forbidden.`)),
  columns: [
    nameColumn,
    textColumn("DriverName", "Driver of the volumes", ({ driverName }) => driverName ?? ""),
    ageColumn,
  ],
});
