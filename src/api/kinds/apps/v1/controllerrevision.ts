import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn, orNone, textColumn } from "../../columns.ts";
import { controllerOf } from "#api/meta/owners.ts";
import { required } from "#api/meta/status.ts";
import { validateImmutable, validateNonnegative } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { ControllerRevision } from "#api/types/apps.v1.ts";

export const controllerRevisions = defineResource<ControllerRevision>({
  group: "apps",
  version: "v1",
  kind: "ControllerRevision",
  plural: "controllerrevisions",
  namespaced: true,
  roles: { read: "view" },
  validate: ({ data, revision }) => [
    ...(data === undefined ? [required("data", "data is mandatory")] : []),
    ...validateNonnegative(revision ?? 0, "revision"),
  ],
  validateUpdate: (next, old) => validateImmutable(next.data, old.data, "data"),
  columns: [
    nameColumn,
    textColumn("Controller", "Object that the revision belongs to", (revision) => orNone(controllerText(revision))),
    numberColumn("Revision", "Number of the revision", ({ revision }) => revision ?? 0),
    ageColumn,
  ],
});

function controllerText(revision: Draft<ControllerRevision>): string | undefined {
  const owner = controllerOf(revision);
  if (!owner) return undefined;
  const slash = owner.apiVersion.indexOf("/");
  const group = slash < 0 ? "" : `.${owner.apiVersion.slice(0, slash)}`;
  return `${owner.kind.toLowerCase()}${group}/${owner.name}`;
}
