import type { Draft } from "#api/meta/object.ts";
import { isIp, joinHostPort } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import {
  validateDns1123Label,
  validateDns1123Subdomain,
  validateIp,
  validateOneOf,
  validatePortNumber,
  validateQualifiedName,
} from "#api/meta/checks.ts";
import { required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { EndpointAddress, EndpointPort, Endpoints } from "#api/types/core.v1.ts";
import { validateNonSpecialIp } from "./addresses.ts";

export const endpoints = defineResource<Endpoints>({
  group: "",
  version: "v1",
  kind: "Endpoints",
  plural: "endpoints",
  shortNames: ["ep"],
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "view" },
  defaults: (object) => {
    for (const port of (object.subsets ?? []).flatMap((subset) => subset.ports ?? [])) port.protocol ||= "TCP";
  },
  validate,
  warnings: () => ["v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"],
  columns: [nameColumn, textColumn("Endpoints", "Ready addresses and their ports", endpointsText), ageColumn],
});

const shownMax = 3;

function endpointsText(object: Draft<Endpoints>): string {
  const all = (object.subsets ?? []).flatMap(({ addresses = [], ports = [] }) =>
    ports.length === 0
      ? addresses.map(({ ip }) => ip)
      : ports.flatMap(({ port }) => addresses.map(({ ip }) => joinHostPort(ip, port))),
  );
  if (all.length === 0) return "<none>";
  const shown = all.slice(0, shownMax).join(",");
  return all.length > shownMax ? `${shown} + ${all.length - shownMax} more...` : shown;
}

function validate(object: Draft<Endpoints>): FieldError[] {
  return (object.subsets ?? []).flatMap((subset, index) => {
    const path = `subsets[${index}]`;
    const { addresses = [], notReadyAddresses = [], ports = [] } = subset;
    const empty = addresses.length + notReadyAddresses.length === 0;
    return [
      ...(empty ? [required(path, "must specify `addresses` or `notReadyAddresses`")] : []),
      ...addresses.flatMap((each, i) => validateAddress(each, `${path}.addresses[${i}]`)),
      ...notReadyAddresses.flatMap((each, i) => validateAddress(each, `${path}.notReadyAddresses[${i}]`)),
      ...ports.flatMap((each, i) => validatePort(each, `${path}.ports[${i}]`, { needsName: ports.length > 1 })),
    ];
  });
}

function validateAddress({ ip = "", hostname, nodeName }: EndpointAddress, path: string): FieldError[] {
  return [
    ...validateIp(ip, `${path}.ip`),
    ...(hostname ? validateDns1123Label(hostname, `${path}.hostname`) : []),
    ...(nodeName === undefined ? [] : validateDns1123Subdomain(nodeName, `${path}.nodeName`)),
    ...(isIp(ip) ? validateNonSpecialIp(ip, `${path}.ip`) : []),
  ];
}

function validatePort(port: EndpointPort, path: string, rules: { readonly needsName: boolean }): FieldError[] {
  return [
    ...(port.name
      ? validateDns1123Label(port.name, `${path}.name`)
      : rules.needsName
        ? [required(`${path}.name`)]
        : []),
    ...validatePortNumber(port.port ?? 0, `${path}.port`),
    ...validateOneOf(`${path}.protocol`, port.protocol, ["SCTP", "TCP", "UDP"]),
    ...(port.appProtocol === undefined ? [] : validateQualifiedName(port.appProtocol, `${path}.appProtocol`)),
  ];
}
