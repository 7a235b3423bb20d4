/** Validation of probes and lifecycle hooks. */
import { toInvalidFieldErrors, validateOneOf, validatePortNumberOrName } from "#api/meta/checks.ts";
import { checkHttpHeaderName } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateNonnegative } from "#api/meta/validate-meta.ts";
import type { HTTPGetAction, Lifecycle, LifecycleHandler, Probe, ProbeHandler } from "#api/types/core.v1.ts";
import type { Int64 } from "#lib/base/index.ts";

interface Probes {
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
  readonly startupProbe?: Probe;
}

export function validateProbes(probes: Probes, graceSeconds: Int64 | undefined, path: string): FieldError[] {
  const { livenessProbe, readinessProbe, startupProbe } = probes;
  const errors: FieldError[] = [];
  if (livenessProbe) {
    const field = `${path}.livenessProbe`;
    errors.push(...validateProbe(livenessProbe, graceSeconds, field), ...validateSucceedsOnce(livenessProbe, field));
  }
  if (readinessProbe) {
    const field = `${path}.readinessProbe`;
    errors.push(...validateProbe(readinessProbe, graceSeconds, field));
    const grace = readinessProbe.terminationGracePeriodSeconds;
    if (grace !== undefined) {
      const detail = "must not be set for readinessProbes";
      errors.push(invalidValue(`${field}.terminationGracePeriodSeconds`, grace, detail));
    }
  }
  if (startupProbe) {
    const field = `${path}.startupProbe`;
    errors.push(...validateProbe(startupProbe, graceSeconds, field), ...validateSucceedsOnce(startupProbe, field));
  }
  return errors;
}

const probeNumbers = [
  "initialDelaySeconds",
  "timeoutSeconds",
  "periodSeconds",
  "successThreshold",
  "failureThreshold",
] as const;

function validateProbe(probe: Probe, graceSeconds: Int64 | undefined, path: string): FieldError[] {
  const errors = validateHandler(probe, graceSeconds, path);
  for (const field of probeNumbers) errors.push(...validateNonnegative(probe[field] ?? 0, `${path}.${field}`));
  const grace = probe.terminationGracePeriodSeconds;
  if (grace !== undefined && grace <= 0) {
    errors.push(invalidValue(`${path}.terminationGracePeriodSeconds`, grace, "must be greater than 0"));
  }
  return errors;
}

function validateSucceedsOnce(probe: Probe, path: string): FieldError[] {
  if (probe.successThreshold === 1) return [];
  return [invalidValue(`${path}.successThreshold`, probe.successThreshold ?? 0, "must be 1")];
}

export function validateLifecycle(
  lifecycle: Lifecycle | undefined,
  graceSeconds: Int64 | undefined,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (lifecycle?.postStart) errors.push(...validateHandler(lifecycle.postStart, graceSeconds, `${path}.postStart`));
  if (lifecycle?.preStop) errors.push(...validateHandler(lifecycle.preStop, graceSeconds, `${path}.preStop`));
  return errors;
}

type Handler = ProbeHandler & LifecycleHandler;

function validateHandler(handler: Handler, graceSeconds: Int64 | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let count = 0;
  const only = (type: keyof Handler, validate: (field: string) => FieldError[]): void => {
    if (handler[type] === undefined) return;
    const field = `${path}.${type}`;
    if (count > 0) errors.push(forbiddenField(field, "may not specify more than 1 handler type"));
    else errors.push(...validate(field));
    count++;
  };
  only("exec", (field) => (handler.exec?.command?.length ? [] : [required(`${field}.command`)]));
  only("httpGet", (field) => (handler.httpGet ? validateHttpGet(handler.httpGet, field) : []));
  only("tcpSocket", (field) => validatePortNumberOrName(handler.tcpSocket?.port, `${field}.port`));
  only("grpc", (field) => validatePortNumberOrName(handler.grpc?.port, `${field}.port`));
  only("sleep", (field) => validateSleep(handler.sleep?.seconds ?? 0, graceSeconds, field));
  if (count === 0) errors.push(required(path, "must specify a handler type"));
  return errors;
}

function validateHttpGet(action: HTTPGetAction, path: string): FieldError[] {
  const errors: FieldError[] = [];
  if (!action.path) errors.push(required(`${path}.path`));
  errors.push(...validatePortNumberOrName(action.port, `${path}.port`));
  errors.push(...validateOneOf(`${path}.scheme`, action.scheme, ["HTTP", "HTTPS"]));
  for (const header of action.httpHeaders ?? []) {
    errors.push(
      ...toInvalidFieldErrors(`${path}.httpHeaders`, header.name ?? "", checkHttpHeaderName(header.name ?? "")),
    );
  }
  return errors;
}

function validateSleep(seconds: Int64, graceSeconds: Int64 | undefined, path: string): FieldError[] {
  if (graceSeconds === undefined || (seconds >= 0 && seconds <= graceSeconds)) return [];
  const detail = `must be non-negative and less than terminationGracePeriodSeconds (${graceSeconds})`;
  return [invalidValue(path, seconds, detail)];
}
