import type { Draft } from "#api/meta/object.ts";
import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateOptionalOneOf } from "#api/meta/checks.ts";
import { duplicate, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { TableColumn } from "../../resource-definition.ts";
import type { CSIDriver, CSIDriverSpec, TokenRequest } from "#api/types/storage.v1.ts";

const tokenSecondsMin = 600;
const tokenSecondsMax = 2 ** 32;
const updateSecondsMin = 10;

export const csiDrivers = defineResource<CSIDriver>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "CSIDriver",
  plural: "csidrivers",
  namespaced: false,
  returnsDeleted: true,
  allowsUnconditionalUpdate: false,
  defaults: (driver) => {
    const spec = (driver.spec ??= {});
    spec.attachRequired ??= true;
    spec.podInfoOnMount ??= false;
    spec.storageCapacity ??= false;
    spec.fsGroupPolicy ??= "ReadWriteOnceWithFSType";
    if (!spec.volumeLifecycleModes?.length) spec.volumeLifecycleModes = ["Persistent"];
    spec.requiresRepublish ??= false;
    spec.seLinuxMount ??= false;
    spec.preventPodSchedulingIfMissing ??= false;
  },
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  validateUpdate: (next, old) => [
    ...validateImmutable(next.spec?.attachRequired, old.spec?.attachRequired, "spec.attachedRequired"),
    ...validateImmutable(next.spec?.volumeLifecycleModes, old.spec?.volumeLifecycleModes, "spec.volumeLifecycleModes"),
  ],
  columns: [
    nameColumn,
    flag(
      "AttachRequired",
      "Whether volumes must be attached before they are mounted",
      ({ attachRequired }) => attachRequired ?? true,
    ),
    flag(
      "PodInfoOnMount",
      "Whether the driver gets information about the pod",
      ({ podInfoOnMount }) => podInfoOnMount ?? false,
    ),
    flag(
      "StorageCapacity",
      "Whether the scheduler considers the free capacity",
      ({ storageCapacity }) => storageCapacity ?? false,
    ),
    textColumn("TokenRequests", "Audiences of the tokens for the driver", ({ spec }) =>
      spec?.tokenRequests ? spec.tokenRequests.map(({ audience }) => audience).join(",") : "<unset>",
    ),
    flag(
      "RequiresRepublish",
      "Whether mounted volumes are published periodically",
      ({ requiresRepublish }) => requiresRepublish ?? false,
    ),
    textColumn("Modes", "Supported lifecycle modes", ({ spec }) => spec?.volumeLifecycleModes?.join(",") || "<none>"),
    ageColumn,
  ],
});

function flag(
  name: string,
  description: string,
  value: (spec: CSIDriverSpec) => boolean,
): TableColumn<Draft<CSIDriver>> {
  return { name, type: "boolean", description, priority: 0, value: ({ spec }) => value(spec ?? {}) };
}

function validateSpec(spec: CSIDriverSpec, path: string): FieldError[] {
  const { nodeAllocatableUpdatePeriodSeconds: period, volumeLifecycleModes = [] } = spec;
  const errors: FieldError[] = [];
  if (spec.attachRequired === undefined) errors.push(required(`${path}.attachedRequired`));
  for (const field of ["podInfoOnMount", "storageCapacity"] as const) {
    if (spec[field] === undefined) errors.push(required(`${path}.${field}`));
  }
  errors.push(
    ...validateOptionalOneOf(`${path}.fsGroupPolicy`, spec.fsGroupPolicy, ["File", "None", "ReadWriteOnceWithFSType"]),
    ...validateTokenRequests(spec.tokenRequests ?? [], `${path}.tokenRequests`),
  );
  for (const mode of volumeLifecycleModes) {
    if (mode === "Persistent" || mode === "Ephemeral") continue;
    errors.push(notSupported(`${path}.volumeLifecycleModes`, mode, ["Persistent", "Ephemeral"]));
  }
  if (spec.seLinuxMount === undefined) errors.push(required(`${path}.seLinuxMount`));
  if (period !== undefined && period < updateSecondsMin) {
    const detail = `must be greater than or equal to ${updateSecondsMin} seconds`;
    errors.push(invalidValue(`${path}.nodeAllocatableUpdatePeriodSeconds`, period, detail));
  }
  return errors;
}

function validateTokenRequests(requests: readonly TokenRequest[], path: string): FieldError[] {
  const isRepeated = duplicateChecker(requests.map(({ audience }) => audience));
  return requests.flatMap(({ audience, expirationSeconds: seconds }, index) => {
    const field = `${path}[${index}]`;
    if (isRepeated(index)) return [duplicate(`${field}.audience`, audience)];
    if (seconds === undefined) return [];
    if (seconds < tokenSecondsMin) {
      return [invalidValue(`${field}.expirationSeconds`, seconds, "may not specify a duration less than 10 minutes")];
    }
    if (seconds <= tokenSecondsMax) return [];
    return [invalidValue(`${field}.expirationSeconds`, seconds, "may not specify a duration larger than 2^32 seconds")];
  });
}
