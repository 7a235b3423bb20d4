import { duplicateChecker } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateDns1123Label } from "#api/meta/checks.ts";
import { canonicalJson } from "#api/meta/hash.ts";
import { validateLabels } from "#api/meta/labels.ts";
import { duplicate } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { Toleration } from "#api/types/core.v1.ts";
import type { RuntimeClass } from "#api/types/node.v1.ts";
import { normalizeResourceList, validateResources } from "../../core/v1/pod/resources.ts";
import { validateTolerations } from "../../core/v1/pod/validate-scheduling.ts";

export const runtimeClasses = defineResource<RuntimeClass>({
  group: "node.k8s.io",
  version: "v1",
  kind: "RuntimeClass",
  plural: "runtimeclasses",
  namespaced: false,
  allowsCreateOnUpdate: true,
  allowsUnconditionalUpdate: false,
  defaults: ({ overhead }) => normalizeResourceList(overhead?.podFixed),
  validate: ({ handler, overhead, scheduling }) => [
    ...validateDns1123Label(handler ?? "", "handler"),
    ...(overhead?.podFixed ? validateResources({ limits: overhead.podFixed }, "overhead.podFixed") : []),
    ...validateLabels(scheduling?.nodeSelector, "scheduling.nodeSelector"),
    ...validateTolerationSet(scheduling?.tolerations ?? [], "scheduling.tolerations"),
  ],
  validateUpdate: (next, old) => validateImmutable(next.handler, old.handler, "handler"),
  columns: [
    nameColumn,
    textColumn("Handler", "Name of the runtime's configuration", ({ handler }) => handler ?? ""),
    ageColumn,
  ],
});

function validateTolerationSet(tolerations: readonly Toleration[], path: string): FieldError[] {
  const isRepeated = duplicateChecker(tolerations.map(canonicalJson));
  return [
    ...validateTolerations(tolerations, path),
    ...tolerations.flatMap((each, index) => (isRepeated(index) ? [duplicate(`${path}[${index}]`, each)] : [])),
  ];
}
