import { formatIp, parseIp } from "#lib/base/index.ts";
import { nameColumn, orNone, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateDns1123Subdomain, validateRequiredSegment } from "#api/meta/checks.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import { required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { IPAddress, ParentReference } from "#api/types/networking.v1.ts";

export const ipAddresses = defineResource<IPAddress>({
  group: "networking.k8s.io",
  version: "v1",
  kind: "IPAddress",
  plural: "ipaddresses",
  shortNames: ["ip"],
  namespaced: false,
  validateName: checkName,
  validate: ({ spec }) => validateParent(spec?.parentRef, "spec.parentRef"),
  validateUpdate: (next, old) => validateImmutable(next.spec?.parentRef, old.spec?.parentRef, "spec.parentRef"),
  columns: [
    nameColumn,
    textColumn("ParentRef", "Object that uses the address", ({ spec }) => orNone(parentText(spec?.parentRef))),
  ],
});

/** Names must be canonical, so that each address can be allocated only once. */
function checkName(name: string): string[] {
  const address = parseIp(name);
  if (!address) return [`ParseAddr(${JSON.stringify(name)}): unable to parse IP`];
  return formatIp(address) === name ? [] : ["must be a canonical format IP address"];
}

function parentText(parent: ParentReference | undefined): string | undefined {
  if (!parent) return undefined;
  const { group, resource = "", namespace, name = "" } = parent;
  const kind = (group ? `${resource}.${group}` : resource).toLowerCase();
  return `${kind}/${namespace ? `${namespace}/` : ""}${name}`;
}

function validateParent(parent: ParentReference | undefined, path: string): FieldError[] {
  if (!parent) return [required(path)];
  const { group, resource, namespace, name } = parent;
  return [
    ...(group ? validateDns1123Subdomain(group, `${path}.group`) : []),
    ...validateRequiredSegment(resource, `${path}.resource`),
    ...validateRequiredSegment(name, `${path}.name`),
    ...(namespace ? toInvalidFieldErrors(`${path}.namespace`, namespace, checkPathSegment(namespace)) : []),
  ];
}
