import { ageColumn, nameColumn } from "../../columns.ts";
import { checkQualifiedName } from "#api/meta/names.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { DeviceClass } from "#api/types/resource.v1.ts";
import { validateBoundedList } from "./names.ts";
import { deviceConfigsMax, validateDeviceConfiguration, validateSelectors } from "./requests.ts";

export const deviceClasses = defineResource<DeviceClass>({
  group: "resource.k8s.io",
  version: "v1",
  kind: "DeviceClass",
  plural: "deviceclasses",
  namespaced: false,
  returnsDeleted: true,
  hasGeneration: true,
  validate: ({ spec = {} }) => [
    ...validateSelectors(spec.selectors, "spec.selectors"),
    ...validateBoundedList(spec.config, deviceConfigsMax, "spec.config", validateDeviceConfiguration),
    ...validateExtendedName(spec.extendedResourceName),
  ],
  columns: [nameColumn, ageColumn],
});

/** Validates the resource name with which containers can request a device of the class. */
function validateExtendedName(name: string | undefined): FieldError[] {
  const isExtended =
    name === undefined ||
    (name.includes("/") &&
      !name.includes("kubernetes.io/") &&
      !name.startsWith("requests.") &&
      checkQualifiedName(`requests.${name}`).length === 0);
  return isExtended ? [] : [invalidValue("spec.extendedResourceName", name, "must be a valid extended resource name")];
}
