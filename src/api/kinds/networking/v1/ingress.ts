import type { Draft } from "#api/meta/object.ts";
import { isIp } from "#lib/base/index.ts";
import { ageColumn, nameColumn, orNone, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateDns1123Subdomain, validateIp } from "#api/meta/checks.ts";
import {
  checkDns1123Label,
  checkDns1123Subdomain,
  checkPortName,
  checkPortNumber,
  checkWildcardSubdomain,
} from "#api/meta/names.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type {
  HTTPIngressPath,
  Ingress,
  IngressBackend,
  IngressRule,
  IngressServiceBackend,
  IngressSpec,
  IngressStatus,
  IngressTLS,
} from "#api/types/networking.v1.ts";
import { validateTypedReference } from "./references.ts";

/** The deprecated way to specify the IngressClass. */
const classAnnotation = "kubernetes.io/ingress.class";

export const ingresses = defineResource<Ingress>({
  group: "networking.k8s.io",
  version: "v1",
  kind: "Ingress",
  plural: "ingresses",
  shortNames: ["ing"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("Ingress")],
  hasGeneration: true,
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ loadBalancer: {} }),
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  validateCreate: ({ metadata, spec }) => {
    const annotation = metadata.annotations?.[classAnnotation];
    const className = spec?.ingressClassName;
    if (annotation === undefined || className === undefined || annotation === className) return [];
    const detail = "must match `ingressClassName` when both are specified";
    return [invalidValue(`annotations.${classAnnotation}`, annotation, detail)];
  },
  validateStatusUpdate: ({ status }) => validateStatus(status ?? {}, "status.loadBalancer.ingress"),
  columns: [
    nameColumn,
    textColumn("Class", "Name of the IngressClass", ({ spec }) => orNone(spec?.ingressClassName)),
    textColumn("Hosts", "Host names of the rules", ({ spec }) => hostsText(spec?.rules ?? [])),
    textColumn("Address", "Addresses of the load balancer", addressText),
    textColumn("Ports", "Ports of the load balancer", ({ spec }) => (spec?.tls?.length ? "80, 443" : "80")),
    ageColumn,
  ],
  warnings: ({ metadata }, old) =>
    !old && metadata.annotations?.[classAnnotation] !== undefined
      ? [`annotation "${classAnnotation}" is deprecated, please use 'spec.ingressClassName' instead`]
      : [],
});

const hostsShownMax = 3;

function hostsText(rules: readonly IngressRule[]): string {
  const hosts = rules.map(({ host }) => host ?? "").filter((host) => host !== "");
  const shown = hosts.slice(0, hostsShownMax).join(",") || "*";
  return hosts.length > hostsShownMax ? `${shown} + ${rules.length - hostsShownMax} more...` : shown;
}

function addressText({ status }: Draft<Ingress>): string {
  const addresses = (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip || hostname || "");
  return [...new Set(addresses.filter((each) => each !== ""))].sort().join(",");
}

function validateSpec(spec: IngressSpec, path: string): FieldError[] {
  const { defaultBackend, rules = [], tls = [], ingressClassName } = spec;
  const errors: FieldError[] = [];
  if (rules.length === 0 && !defaultBackend) {
    errors.push(invalidValue(path, spec.rules ?? null, "either `defaultBackend` or `rules` must be specified"));
  }
  if (defaultBackend) errors.push(...validateBackend(defaultBackend, `${path}.defaultBackend`));
  return [
    ...errors,
    ...rules.flatMap((rule, index) => validateRule(rule, `${path}.rules[${index}]`)),
    ...tls.flatMap((each, index) => validateTls(each, `${path}.tls[${index}]`)),
    ...(ingressClassName === undefined ? [] : validateDns1123Subdomain(ingressClassName, `${path}.ingressClassName`)),
  ];
}

const checkHost = (host: string): string[] =>
  host.includes("*") ? checkWildcardSubdomain(host) : checkDns1123Subdomain(host);

function validateTls({ hosts = [], secretName }: IngressTLS, path: string): FieldError[] {
  return [
    ...hosts.flatMap((host, index) => toInvalidFieldErrors(`${path}.hosts[${index}]`, host, checkHost(host))),
    ...(secretName ? validateDns1123Subdomain(secretName, `${path}.secretName`) : []),
  ];
}

function validateRule({ host = "", http }: IngressRule, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (host !== "") {
    if (isIp(host)) errors.push(invalidValue(`${path}.host`, host, "must be a DNS name, not an IP address"));
    errors.push(...toInvalidFieldErrors(`${path}.host`, host, checkHost(host)));
  }
  if (!http) return errors;
  const paths = http.paths ?? [];
  if (paths.length === 0) errors.push(required(`${path}.http.paths`));
  return [...errors, ...paths.flatMap((each, index) => validatePath(each, `${path}.http.paths[${index}]`))];
}

const pathTypes = ["Exact", "ImplementationSpecific", "Prefix"];
/** Path fragments that proxies normalize, so that the path would match different requests than it appears to. */
const confusing = ["//", "/./", "/../", "%2f", "%2F"];
const confusingAtEnd = ["/..", "/."];

function validatePath({ path = "", pathType, backend }: Partial<HTTPIngressPath>, field: string): FieldError[] {
  if (pathType === undefined) return [required(`${field}.pathType`, "pathType must be specified")];
  const errors: FieldError[] = [];
  const refuse = (detail: string) => errors.push(invalidValue(`${field}.path`, path, detail));
  const isExactOrPrefix = pathType === "Exact" || pathType === "Prefix";
  if (!pathTypes.includes(pathType)) errors.push(notSupported(`${field}.pathType`, pathType, pathTypes));
  else if (!path.startsWith("/") && (isExactOrPrefix || path !== "")) refuse("must be an absolute path");
  if (isExactOrPrefix) {
    for (const each of confusing) if (path.includes(each)) refuse(`must not contain '${each}'`);
    for (const each of confusingAtEnd) if (path.endsWith(each)) refuse(`cannot end with '${each}'`);
  }
  return [...errors, ...validateBackend(backend ?? {}, `${field}.backend`)];
}

function validateBackend({ service, resource }: IngressBackend, path: string): FieldError[] {
  if (service && resource) return [invalidValue(path, "", "cannot set both resource and service backends")];
  if (resource) return validateTypedReference(resource, `${path}.resource`);
  if (service) return validateServiceBackend(service, path);
  return [invalidValue(path, "", "resource or service backend is required")];
}

function validateServiceBackend(service: IngressServiceBackend, path: string): FieldError[] {
  const { name = "", port } = service;
  const errors =
    name === ""
      ? [required(`${path}.service.name`)]
      : toInvalidFieldErrors(`${path}.service.name`, name, checkDns1123Label(name));
  const portName = port?.name ?? "";
  const number = port?.number ?? 0;
  if (portName !== "" && number !== 0) {
    return [...errors, invalidValue(path, "", "cannot set both port name & port number")];
  }
  if (portName !== "")
    return [...errors, ...toInvalidFieldErrors(`${path}.service.port.name`, portName, checkPortName(portName))];
  if (number !== 0)
    return [...errors, ...toInvalidFieldErrors(`${path}.service.port.number`, number, checkPortNumber(number))];
  return [...errors, required(path, "port name or number is required")];
}

function validateStatus({ loadBalancer }: IngressStatus, path: string): FieldError[] {
  return (loadBalancer?.ingress ?? []).flatMap(({ ip, hostname }, index) => [
    ...(ip ? validateIp(ip, `${path}[${index}].ip`) : []),
    ...(hostname ? validateDns1123Subdomain(hostname, `${path}[${index}].hostname`) : []),
    ...(hostname && isIp(hostname)
      ? [invalidValue(`${path}[${index}].hostname`, hostname, "must be a DNS name, not an IP address")]
      : []),
  ]);
}
