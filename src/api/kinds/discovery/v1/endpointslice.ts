import type { Draft } from "#api/meta/object.ts";
import { parseIp } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import {
  toInvalidFieldErrors,
  validateDns1123Label,
  validateDns1123Subdomain,
  validateOneOf,
  validateQualifiedName,
  validateRequired,
} from "#api/meta/checks.ts";
import { checkDns1123Label, checkDns1123Subdomain } from "#api/meta/names.ts";
import { duplicate, invalidValue, required, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { Endpoint, EndpointHints, EndpointPort, EndpointSlice } from "#api/types/discovery.v1.ts";
import { validateNonSpecialIp } from "../../core/v1/addresses.ts";

export const endpointSlices = defineResource<EndpointSlice>({
  group: "discovery.k8s.io",
  version: "v1",
  kind: "EndpointSlice",
  plural: "endpointslices",
  namespaced: true,
  roles: { read: "view" },
  hasGeneration: true,
  defaults: (slice) => {
    for (const port of slice.ports ?? []) {
      port.name ??= "";
      port.protocol ??= "TCP";
    }
  },
  prepareForCreate: dropTopology,
  prepareForUpdate: dropTopology,
  validate,
  validateUpdate: (next, old) => validateImmutable(next.addressType, old.addressType, "addressType"),
  columns: [
    nameColumn,
    textColumn("AddressType", "Type of the addresses", (slice) => slice.addressType ?? ""),
    textColumn("Ports", "Ports of all endpoints", ({ ports }) =>
      shorten((ports ?? []).map((each) => (each.port === undefined ? (each.name ?? "*") : String(each.port)))),
    ),
    textColumn("Endpoints", "Addresses of the endpoints", ({ endpoints }) =>
      shorten((endpoints ?? []).flatMap((each) => each.addresses ?? [])),
    ),
    ageColumn,
  ],
});

/** Only the removed version v1beta1 could write this field. */
function dropTopology({ endpoints = [] }: Draft<EndpointSlice>): void {
  for (const endpoint of endpoints) delete endpoint.deprecatedTopology;
}

const shownMax = 3;

function shorten(list: readonly string[]): string {
  const shown = list.slice(0, shownMax).join(",");
  if (list.length > shownMax) return `${shown} + ${list.length - shownMax} more...`;
  return shown === "" ? "<unset>" : shown;
}

const endpointsMax = 1000;
const addressesMax = 100;
const portsMax = 100;
const hintsMax = 8;

function validate(slice: Draft<EndpointSlice>): FieldError[] {
  return [
    ...validateOneOf("addressType", slice.addressType, ["FQDN", "IPv4", "IPv6"]),
    ...validateEndpoints(slice, "endpoints"),
    ...validatePorts(slice.ports ?? [], "ports"),
  ];
}

function validateEndpoints({ endpoints = [], addressType }: Draft<EndpointSlice>, path: string): FieldError[] {
  if (endpoints.length > endpointsMax) return [tooMany(path, endpoints.length, endpointsMax)];
  return endpoints.flatMap((endpoint, index) => validateEndpoint(endpoint, addressType, `${path}[${index}]`));
}

function validateEndpoint(endpoint: Endpoint, addressType: string, path: string): FieldError[] {
  const addresses = endpoint.addresses ?? [];
  const errors: FieldError[] = [];
  if (addresses.length === 0) errors.push(required(`${path}.addresses`, "must contain at least 1 address"));
  else if (addresses.length > addressesMax) {
    errors.push(tooMany(`${path}.addresses`, addresses.length, addressesMax));
  }
  for (const [index, address] of addresses.entries()) {
    errors.push(...validateAddress(address, addressType, `${path}.addresses[${index}]`));
  }
  if (endpoint.nodeName !== undefined) {
    errors.push(...validateDns1123Subdomain(endpoint.nodeName, `${path}.nodeName`));
  }
  if (endpoint.hostname !== undefined) errors.push(...validateDns1123Label(endpoint.hostname, `${path}.hostname`));
  if (endpoint.hints) errors.push(...validateHints(endpoint.hints, `${path}.hints`));
  return errors;
}

function validateAddress(address: string, type: string, path: string): FieldError[] {
  if (type === "IPv4" || type === "IPv6") {
    if (parseIp(address)?.family === type) return validateNonSpecialIp(address, path);
    return [invalidValue(path, address, `must be a valid ${type} address`)];
  }
  return type === "FQDN" ? validateDomainName(address, path) : [];
}

/** The name needs at least two segments. A trailing dot is allowed. */
function validateDomainName(address: string, path: string): FieldError[] {
  if (address === "") return [required(path)];
  const name = address.replace(/\.$/, "");
  const messages = checkDns1123Subdomain(name);
  if (messages.length > 0) return [invalidValue(path, name, messages.join(","))];
  const segments = name.split(".");
  if (segments.length < 2) {
    return [invalidValue(path, name, "should be a domain with at least two segments separated by dots")];
  }
  return segments.flatMap((segment) => {
    const problems = checkDns1123Label(segment);
    return problems.length === 0 ? [] : [invalidValue(path, segment, problems.join(","))];
  });
}

function validateHints(hints: EndpointHints, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [field, list] of [
    ["forZones", hints.forZones ?? []],
    ["forNodes", hints.forNodes ?? []],
  ] as const) {
    if (list.length > hintsMax) errors.push(tooMany(`${path}.${field}`, list.length, hintsMax));
    const seen = new Set<string>();
    for (const [index, { name }] of list.entries()) {
      const item = `${path}.${field}[${index}]`;
      if (seen.has(name)) errors.push(duplicate(item, name));
      seen.add(name);
      errors.push(...validateRequired(name, `${item}.name`));
      if (name) {
        const messages = field === "forZones" ? checkDns1123Label(name) : checkDns1123Subdomain(name);
        errors.push(...toInvalidFieldErrors(`${item}.name`, name, messages));
      }
    }
  }
  return errors;
}

function validatePorts(ports: readonly EndpointPort[], path: string): FieldError[] {
  if (ports.length > portsMax) return [tooMany(path, ports.length, portsMax)];
  const errors: FieldError[] = [];
  const names = new Set<string>();
  for (const [index, { name = "", protocol, appProtocol }] of ports.entries()) {
    const field = `${path}[${index}]`;
    if (name !== "") errors.push(...validateDns1123Label(name, `${field}.name`));
    if (names.has(name)) errors.push(duplicate(`${field}.name`, name));
    names.add(name);
    errors.push(...validateOneOf(`${field}.protocol`, protocol, ["SCTP", "TCP", "UDP"]));
    if (appProtocol !== undefined) errors.push(...validateQualifiedName(appProtocol, `${field}.appProtocol`));
  }
  return errors;
}
