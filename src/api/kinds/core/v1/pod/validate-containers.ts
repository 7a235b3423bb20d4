/** Validation of containers, init containers and ephemeral containers. */
import {
  toInvalidFieldErrors,
  validateOneOf,
  validateOptionalOneOf,
  validatePortNumber,
  validateRequired,
  validateRequiredLabel,
} from "#api/meta/checks.ts";
import { checkPortName } from "#api/meta/names.ts";
import { duplicate, fieldNotFound, forbiddenField, invalidValue, required, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { Container, ContainerPort, EphemeralContainer, PodSpec } from "#api/types/core.v1.ts";
import { validateResources } from "./resources.ts";
import { isSidecar } from "./sidecar.ts";
import { validateEnv, validateEnvFrom } from "./validate-env.ts";
import { validateLifecycle, validateProbes } from "./validate-handlers.ts";
import { validateVolumeDevices, validateVolumeMounts } from "./validate-mounts.ts";
import { validateSecurityContext } from "./validate-security.ts";
import type { VolumesByName } from "./validate-volumes.ts";

export interface ContainerValidationContext {
  readonly spec: PodSpec;
  readonly volumes: VolumesByName;
  readonly claimNames: ReadonlySet<string>;
}

export function validateContainers(context: ContainerValidationContext, path: string): FieldError[] {
  const containers = context.spec.containers ?? [];
  if (containers.length === 0) return [required(path)];
  const errors: FieldError[] = [];
  const names = new Set<string>();
  const grace = context.spec.terminationGracePeriodSeconds;
  for (const [index, container] of containers.entries()) {
    const field = `${path}[${index}]`;
    errors.push(...validateContainer(container, context, field));
    if (names.has(container.name)) errors.push(duplicate(`${field}.name`, container.name));
    names.add(container.name);
    errors.push(
      ...validateLifecycle(container.lifecycle, grace, `${field}.lifecycle`),
      ...validateProbes(container, grace, field),
      ...validateRestart(container, field),
    );
  }
  return [...errors, ...validateHostPorts(containers, path)];
}

export function validateInitContainers(context: ContainerValidationContext, path: string): FieldError[] {
  const { spec } = context;
  const errors: FieldError[] = [];
  const names = new Set((spec.containers ?? []).map((each) => each.name));
  for (const [index, container] of (spec.initContainers ?? []).entries()) {
    const field = `${path}[${index}]`;
    errors.push(...validateContainer(container, context, field), ...validateRestart(container, field));
    if (names.has(container.name)) errors.push(duplicate(`${field}.name`, container.name));
    else if (container.name) names.add(container.name);
    // Init containers run one after another, so their host ports conflict only within one container.
    errors.push(...validateHostPorts([container], path));
    if (isSidecar(container)) {
      const grace = spec.terminationGracePeriodSeconds;
      errors.push(
        ...validateLifecycle(container.lifecycle, grace, `${field}.lifecycle`),
        ...validateProbes(container, grace, field),
      );
      continue;
    }
    for (const key of ["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"] as const) {
      if (container[key] === undefined) continue;
      errors.push(forbiddenField(`${field}.${key}`, "may not be set for init containers without restartPolicy=Always"));
    }
  }
  return errors;
}

const ephemeralFields: ReadonlySet<string> = new Set([
  "name",
  "image",
  "command",
  "args",
  "workingDir",
  "envFrom",
  "env",
  "volumeMounts",
  "volumeDevices",
  "terminationMessagePath",
  "terminationMessagePolicy",
  "imagePullPolicy",
  "securityContext",
  "stdin",
  "stdinOnce",
  "tty",
  "targetContainerName",
]);

export function validateEphemeralContainers(context: ContainerValidationContext, path: string): FieldError[] {
  const { spec } = context;
  const errors: FieldError[] = [];
  const others = new Set([...(spec.containers ?? []), ...(spec.initContainers ?? [])].map((each) => each.name));
  const names = new Set(others);
  for (const [index, container] of (spec.ephemeralContainers ?? []).entries()) {
    const field = `${path}[${index}]`;
    errors.push(...validateContainer(container, context, field), ...validateImageWhitespace(container, field));
    if (names.has(container.name)) errors.push(duplicate(`${field}.name`, container.name));
    names.add(container.name);
    const target = container.targetContainerName;
    if (target && !others.has(target)) errors.push(fieldNotFound(`${field}.targetContainerName`, target));
    errors.push(...validateEphemeralOnly(container, field));
  }
  return errors;
}

/** Ephemeral containers cannot have ports, probes, resources or lifecycle hooks. */
function validateEphemeralOnly(container: EphemeralContainer, path: string): FieldError[] {
  const detail = "cannot be set for an Ephemeral Container";
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(container)) {
    const isSet = value !== undefined && JSON.stringify(value) !== "{}" && JSON.stringify(value) !== "[]";
    if (isSet && !ephemeralFields.has(key)) errors.push(forbiddenField(`${path}.${key}`, detail));
  }
  for (const [index, mount] of (container.volumeMounts ?? []).entries()) {
    if (mount.subPath) errors.push(forbiddenField(`${path}.volumeMounts[${index}].subPath`, detail));
    if (mount.subPathExpr) errors.push(forbiddenField(`${path}.volumeMounts[${index}].subPathExpr`, detail));
  }
  return errors;
}

/** Only pods are checked, because stored templates may have images with spaces around them. */
export function validateImageWhitespace(container: Container | EphemeralContainer, path: string): FieldError[] {
  const image = container.image ?? "";
  if (image.trim() === image) return [];
  return [invalidValue(`${path}.image`, image, "must not have leading or trailing whitespace")];
}

function validateContainer(
  container: Container | EphemeralContainer,
  { spec, volumes, claimNames }: ContainerValidationContext,
  path: string,
): FieldError[] {
  return [
    ...validateRequiredLabel(container.name, `${path}.name`),
    ...validateRequired(container.image, `${path}.image`),
    ...validateOneOf(`${path}.terminationMessagePolicy`, container.terminationMessagePolicy, [
      "File",
      "FallbackToLogsOnError",
    ]),
    ...validatePorts(container.ports, `${path}.ports`),
    ...validateEnv(container.env, `${path}.env`),
    ...validateEnvFileVolumes(container, volumes, `${path}.env`),
    ...validateEnvFrom(container.envFrom, `${path}.envFrom`),
    ...validateVolumeMounts(container, volumes, `${path}.volumeMounts`),
    ...validateVolumeDevices(container, volumes, `${path}.volumeDevices`),
    ...validateOneOf(`${path}.imagePullPolicy`, container.imagePullPolicy, ["Always", "IfNotPresent", "Never"]),
    ...validateResources(container.resources, `${path}.resources`, { claimNames }),
    ...validateResizePolicy(container, spec, `${path}.resizePolicy`),
    ...validateSecurityContext(container.securityContext, `${path}.securityContext`, {
      hostUsers: spec.hostUsers !== false,
    }),
  ];
}

/** Env files come from the pod itself, never from the node or from another object. */
function validateEnvFileVolumes(
  { env = [] }: Pick<Container, "env">,
  volumes: VolumesByName,
  path: string,
): FieldError[] {
  return env.flatMap(({ valueFrom }, index) => {
    const name = valueFrom?.fileKeyRef?.volumeName;
    if (!name || volumes.get(name)?.emptyDir) return [];
    const field = `${path}[${index}].valueFrom.fileKeyRef.volumeName`;
    return [
      volumes.has(name)
        ? invalidValue(field, name, "referenced volume must be of type emptyDir")
        : fieldNotFound(field, name),
    ];
  });
}

const protocols = ["SCTP", "TCP", "UDP"];

function validatePorts(ports: readonly ContainerPort[] | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set<string>();
  for (const [index, port] of (ports ?? []).entries()) {
    const field = `${path}[${index}]`;
    if (port.name) {
      const messages = checkPortName(port.name);
      errors.push(...toInvalidFieldErrors(`${field}.name`, port.name, messages));
      if (names.has(port.name)) errors.push(duplicate(`${field}.name`, port.name));
      else if (messages.length === 0) names.add(port.name);
    }
    if (!port.containerPort) errors.push(required(`${field}.containerPort`));
    else errors.push(...validatePortNumber(port.containerPort, `${field}.containerPort`));
    if (port.hostPort) errors.push(...validatePortNumber(port.hostPort, `${field}.hostPort`));
    errors.push(...validateOneOf(`${field}.protocol`, port.protocol, protocols));
  }
  return errors;
}

/** Two containers cannot use the same host port. */
function validateHostPorts(containers: readonly Container[], path: string): FieldError[] {
  const errors: FieldError[] = [];
  const taken = new Set<string>();
  for (const [index, container] of containers.entries()) {
    for (const [portIndex, port] of (container.ports ?? []).entries()) {
      if (!port.hostPort) continue;
      const key = `${port.protocol ?? ""}/${port.hostIP ?? ""}/${port.hostPort}`;
      if (taken.has(key)) errors.push(duplicate(`${path}[${index}].ports[${portIndex}].hostPort`, key));
      taken.add(key);
    }
  }
  return errors;
}

function validateResizePolicy(container: Container | EphemeralContainer, spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  for (const [index, policy] of (container.resizePolicy ?? []).entries()) {
    const name = policy.resourceName ?? "";
    if (seen.has(name)) errors.push(duplicate(`${path}[${index}]`, name));
    seen.add(name);
    errors.push(...validateOneOf(path, name, ["cpu", "memory"]));
    errors.push(...validateOneOf(path, policy.restartPolicy, ["NotRequired", "RestartContainer"]));
    if (spec.restartPolicy === "Never" && policy.restartPolicy !== "NotRequired") {
      const detail = "must be 'NotRequired' when `restartPolicy` is 'Never'";
      errors.push(invalidValue(path, policy.restartPolicy ?? "", detail));
    }
  }
  return errors;
}

const restartRulesMax = 20;
const restartExitCodesMax = 255;

/** Validates the restart policy of a single container, with rules for exit codes (KEP-5307). */
function validateRestart(container: Container, path: string): FieldError[] {
  const rules = container.restartPolicyRules ?? [];
  const errors = validateOptionalOneOf(`${path}.restartPolicy`, container.restartPolicy, [
    "Always",
    "Never",
    "OnFailure",
  ]);
  const field = `${path}.restartPolicyRules`;
  if (rules.length > 0 && container.restartPolicy === undefined) {
    errors.push(required(`${path}.restartPolicy`, "must specify restartPolicy when restart rules are used"));
  }
  if (rules.length > restartRulesMax) errors.push(tooMany(field, rules.length, restartRulesMax));
  for (const [index, rule] of rules.entries()) {
    errors.push(...validateOneOf(`${field}[${index}].action`, rule.action, ["Restart", "RestartAllContainers"]));
    if (!rule.exitCodes) {
      errors.push(required(`${field}[${index}].exitCodes`, "must be specified"));
      continue;
    }
    const values = rule.exitCodes.values ?? [];
    errors.push(...validateOneOf(`${field}[${index}].exitCodes.operator`, rule.exitCodes.operator, ["In", "NotIn"]));
    if (values.length > restartExitCodesMax) {
      errors.push(tooMany(`${field}[${index}].exitCodes.values`, values.length, restartExitCodesMax));
    }
  }
  return errors;
}
