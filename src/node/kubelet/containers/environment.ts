/**
 * Builds a container's environment. `env` overrides `envFrom`, which overrides the Service variables.
 *
 * @see k8s.io/kubernetes/pkg/kubelet
 */
import { composeProjectLabel } from "#api/application/index.ts";
import type { ConfigMap, Container, EnvFromSource, EnvVar, Pod, Secret, Service } from "#api/types/core.v1.ts";
import { ContainerConfigError } from "./container-config-error.ts";
import { podFieldValue, type DownwardApiInput, resourceFieldValue } from "./downward-api.ts";
import { envFileKey, envFileValue } from "./env-file.ts";
import { VariableExpander } from "./expansion.ts";
import { specOf } from "../pod/pod-spec.ts";

/** Looks up the objects that environment variables and volumes refer to. Returns undefined for a missing object. */
export interface ConfigSourceLookup {
  configMap(name: string): ConfigMap | undefined;
  secret(name: string): Secret | undefined;
}

export interface EnvironmentInput {
  readonly pod: Pod;
  readonly container: Container;
  readonly references: ConfigSourceLookup;
  /** All Services known to this node. */
  readonly services: Iterable<Service>;
  readonly input: DownwardApiInput;
  /** Contents of env files, keyed by `envFileKey`. */
  readonly files?: ReadonlyMap<string, string>;
}

export interface EnvironmentVariable {
  readonly name: string;
  readonly value: string;
}

export function containerEnvOf(input: EnvironmentInput): readonly EnvironmentVariable[] {
  const { container } = input;
  const result = new Map<string, string>();
  const serviceVariables = serviceEnvironment(input);
  const expander = new VariableExpander();
  // Process one source at a time, so that the size limit applies before thousands of sources are decoded.
  for (const source of container.envFrom ?? []) {
    for (const [name, value] of envFromVariables(input, source)) result.set(expander.take(name), expander.take(value));
  }
  const lookup = (name: string) => result.get(name) ?? serviceVariables.get(name);
  for (const variable of container.env ?? []) {
    if (variable.valueFrom) {
      const value = valueFrom(input, variable);
      // The value is undefined for an optional reference to a missing object.
      if (value !== undefined) result.set(variable.name, expander.take(value));
    } else result.set(variable.name, expander.expand(variable.value ?? "", lookup));
  }
  for (const [name, value] of serviceVariables) if (!result.has(name)) result.set(name, value);
  // A null byte would silently truncate the value.
  const [broken] = [...result].find(([, value]) => value.includes("\0")) ?? [];
  if (broken) throw new ContainerConfigError(`invalid environment variable "${broken}": value contains a null byte`);
  return [...result].map(([name, value]) => ({ name, value }));
}

function envFromVariables(
  { pod, references }: EnvironmentInput,
  { prefix = "", configMapRef, secretRef }: EnvFromSource,
): readonly [string, string][] {
  if (configMapRef) {
    const configMap = references.configMap(configMapRef.name!);
    if (!configMap && !configMapRef.optional) throw missing(pod, "configmap", configMapRef.name!);
    return Object.entries(configMap?.data ?? {}).map(([key, value]): [string, string] => [prefix + key, value]);
  }
  if (secretRef) {
    const secret = references.secret(secretRef.name!);
    if (!secret && !secretRef.optional) throw missing(pod, "secret", secretRef.name!);
    return Object.entries(secret?.data ?? {}).map(([key, value]): [string, string] => [
      prefix + key,
      decodeBase64Text(value),
    ]);
  }
  return [];
}

function valueFrom(input: EnvironmentInput, variable: EnvVar): string | undefined {
  const { pod, container, references, input: observed } = input;
  const { fieldRef, resourceFieldRef, configMapKeyRef, secretKeyRef, fileKeyRef } = variable.valueFrom!;
  if (fieldRef) {
    const value = podFieldValue(pod, fieldRef.fieldPath, observed);
    if (value === undefined) throw new ContainerConfigError(`unsupported fieldPath: ${fieldRef.fieldPath}`);
    return value;
  }
  if (resourceFieldRef) return resourceFieldValue(pod, container, resourceFieldRef, observed);
  if (configMapKeyRef) {
    const { name, key, optional } = configMapKeyRef;
    const configMap = references.configMap(name!);
    if (!configMap) return optionalOr(optional, missing(pod, "configmap", name!));
    const value = valueAt(configMap.data, key);
    return value ?? optionalOr(optional, keyNotFound(pod, key, "ConfigMap", name!));
  }
  if (secretKeyRef) {
    const { name, key, optional } = secretKeyRef;
    const secret = references.secret(name!);
    if (!secret) return optionalOr(optional, missing(pod, "secret", name!));
    const value = valueAt(secret.data, key);
    return value === undefined ? optionalOr(optional, keyNotFound(pod, key, "Secret", name!)) : decodeBase64Text(value);
  }
  if (fileKeyRef) {
    const { key, path, optional } = fileKeyRef;
    const absent = new ContainerConfigError(`environment variable key "${key}" not found in file "${path}"`);
    return envFileValue(input.files?.get(envFileKey(fileKeyRef)) ?? "", key) || optionalOr(optional, absent);
  }
  throw new ContainerConfigError(`unsupported source of environment variable ${variable.name}`);
}

/** Ignores inherited properties, because `constructor` is a valid key. */
const valueAt = (data: Readonly<Record<string, string>> = {}, key: string): string | undefined =>
  Object.hasOwn(data, key) ? data[key] : undefined;

function optionalOr(optional: boolean | undefined, error: ContainerConfigError): undefined {
  if (!optional) throw error;
  return undefined;
}

const missing = (_pod: Pod, resource: string, name: string): ContainerConfigError =>
  new ContainerConfigError(`${resource} ${JSON.stringify(name)} not found`);

const keyNotFound = (pod: Pod, key: string, kind: string, name: string): ContainerConfigError =>
  new ContainerConfigError(`couldn't find key ${key} in ${kind} ${pod.metadata.namespace}/${name}`);

export const decodeBase64Text = (base64: string): string =>
  new TextDecoder("utf-8", { ignoreBOM: true }).decode(Uint8Array.fromBase64(base64));

/**
 * Returns the variables for the `default/kubernetes` Service and, unless `enableServiceLinks` is false, for the
 * Services in the pod's namespace.
 */
function serviceEnvironment({ pod, services }: EnvironmentInput): ReadonlyMap<string, string> {
  const wantsLinks = specOf(pod).enableServiceLinks !== false;
  // Programs such as Authentik behave differently when they see these variables, and a Compose service has no token.
  if (!wantsLinks && pod.metadata.labels?.[composeProjectLabel] && specOf(pod).automountServiceAccountToken === false)
    return new Map();
  const chosen = new Map<string, Service>();
  for (const service of services) {
    const { name, namespace } = service.metadata;
    const clusterIp = service.spec?.clusterIP;
    if (!clusterIp || clusterIp === "None") continue;
    if (namespace === "default" && name === "kubernetes" && !chosen.has(name)) chosen.set(name, service);
    if (wantsLinks && namespace === pod.metadata.namespace) chosen.set(name, service);
  }
  const result = new Map<string, string>();
  // Stops at the kernel's limit, because Services times ports can be hundreds of thousands of variables.
  const limit = new VariableExpander();
  for (const service of [...chosen.values()].sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
    for (const [name, value] of variablesOf(service)) result.set(limit.take(name), limit.take(value));
  }
  return result;
}

/** Returns the variables of one Service, in the style of Docker links. */
function variablesOf(service: Service): readonly (readonly [string, string])[] {
  const prefix = service.metadata.name.toUpperCase().replaceAll("-", "_");
  const host = service.spec.clusterIP!;
  const ports = service.spec.ports ?? [];
  const [first] = ports;
  if (!first) return [];
  const url = (port: (typeof ports)[number]) =>
    `${(port.protocol ?? "TCP").toLowerCase()}://${host.includes(":") ? `[${host}]` : host}:${port.port}`;
  return [
    [`${prefix}_SERVICE_HOST`, host],
    [`${prefix}_SERVICE_PORT`, String(first.port)],
    ...ports.flatMap((port): [string, string][] =>
      port.name ? [[`${prefix}_SERVICE_PORT_${port.name.toUpperCase().replaceAll("-", "_")}`, String(port.port)]] : [],
    ),
    [`${prefix}_PORT`, url(first)],
    ...ports.flatMap((port): [string, string][] => {
      const protocol = port.protocol ?? "TCP";
      const own = `${prefix}_PORT_${port.port}_${protocol}`;
      return [
        [own, url(port)],
        [`${own}_PROTO`, protocol.toLowerCase()],
        [`${own}_PORT`, String(port.port)],
        [`${own}_ADDR`, host],
      ];
    }),
  ];
}
