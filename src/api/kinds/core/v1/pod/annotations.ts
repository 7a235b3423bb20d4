/**
 * Validation of well-known pod annotations: mirror pods, deletion cost, fencing, container options, and seccomp and
 * AppArmor profiles.
 */
import type { Draft } from "#api/meta/object.ts";
import { forbiddenField, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { containerOptionsPrefix, parseContainerOptions } from "./container-options.ts";
import { fenceAnnotation, parseFenceTimeout } from "./fence.ts";
import { validateLocalDescendingPath } from "./paths.ts";

type Annotations = Readonly<Record<string, string>> | undefined;

/** Marks the mirror pod of a static pod. The value is the static pod's UID on its node. */
export const mirrorAnnotation = "kubernetes.io/config.mirror";
export const isMirrorPod = ({ metadata }: Draft<Pod>): boolean =>
  metadata.annotations?.[mirrorAnnotation] !== undefined;

const deletionCost = "controller.kubernetes.io/pod-deletion-cost";
const seccompPod = "seccomp.security.alpha.kubernetes.io/pod";
const seccompContainer = "container.seccomp.security.alpha.kubernetes.io/";
const appArmorContainer = "container.apparmor.security.beta.kubernetes.io/";

export function validatePodAnnotations(annotations: Annotations, spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(annotations ?? {})) {
    const field = `${path}[${key}]`;
    if (key === mirrorAnnotation && !spec.nodeName) {
      errors.push(invalidValue(field, value, "must set spec.nodeName if mirror pod annotation is set"));
    } else if (key === deletionCost && !isInt32(value)) {
      errors.push(invalidValue(field, value, "must be a 32bit integer"));
    } else if (key === fenceAnnotation && parseFenceTimeout(value) === undefined) {
      errors.push(invalidValue(field, value, "must be a duration of at least 5s, such as 10s"));
    } else if (key.startsWith(containerOptionsPrefix)) {
      const problem = problemOfOptions(key.slice(containerOptionsPrefix.length), value, spec);
      if (problem !== undefined) errors.push(invalidValue(field, value, problem));
    } else if (key === seccompPod || key.startsWith(seccompContainer)) {
      errors.push(...validateSeccomp(value, `${path}.${key}`));
    } else if (key.startsWith(appArmorContainer)) {
      errors.push(...validateAppArmor(key.slice(appArmorContainer.length), value, { spec, field }));
    }
  }
  return errors;
}

function problemOfOptions(name: string, text: string, spec: PodSpec): string | undefined {
  if (![...(spec.containers ?? []), ...(spec.initContainers ?? [])].some((each) => each.name === name)) {
    return "container not found";
  }
  const options = parseContainerOptions(text);
  if (typeof options === "string") return options;
  const isShared = (sysctl: string) => (sysctl.startsWith("net.") ? spec.hostNetwork : spec.hostIPC);
  const ofHost = Object.keys(options.sysctls ?? {}).find(isShared);
  return ofHost && `may not set ${ofHost} in a namespace of the host`;
}

export function validatePodAnnotationUpdate(next: Annotations, old: Annotations, path: string): FieldError[] {
  const errors: FieldError[] = [];
  // If the fencing timeout could change, a disconnected node would use the old value while the controller that replaces
  // the pod used the new one.
  const names = new Map([
    [mirrorAnnotation, "mirror pod annotation"],
    [fenceAnnotation, "the fence of a pod"],
  ]);
  const isFixed = (key: string): boolean =>
    names.has(key) || key.startsWith(appArmorContainer) || key.startsWith(containerOptionsPrefix);
  const nameOf = (key: string): string =>
    names.get(key) ?? (key.startsWith(appArmorContainer) ? "AppArmor annotations" : "the options of a container");
  for (const [key, value] of Object.entries(old ?? {})) {
    if (!isFixed(key) || next?.[key] === value) continue;
    errors.push(forbiddenField(`${path}[${key}]`, `may not remove or update ${nameOf(key)}`));
  }
  for (const key of Object.keys(next ?? {})) {
    if (!isFixed(key) || Object.hasOwn(old ?? {}, key)) continue;
    errors.push(forbiddenField(`${path}[${key}]`, `may not add ${nameOf(key)}`));
  }
  return errors;
}

/** Accepts texts such as `0`, `-5` and `7`, without a plus sign or leading zeros. */
function isInt32(text: string): boolean {
  return /^(0|-?[1-9][0-9]{0,9})$/.test(text) && (Number(text) | 0) === Number(text);
}

function validateSeccomp(profile: string, path: string): FieldError[] {
  if (["runtime/default", "docker/default", "unconfined"].includes(profile)) return [];
  if (profile.startsWith("localhost/")) return validateLocalDescendingPath(profile.slice("localhost/".length), path);
  return [invalidValue(path, profile, "must be a valid seccomp profile")];
}

function validateAppArmor(
  container: string,
  profile: string,
  { spec, field }: { readonly spec: PodSpec; readonly field: string },
): FieldError[] {
  const errors: FieldError[] = [];
  const lists = [spec.containers, spec.initContainers, spec.ephemeralContainers];
  if (!lists.some((list) => list?.some((each) => each.name === container))) {
    errors.push(invalidValue(field, container, "container not found"));
  }
  const known = profile === "" || profile === "runtime/default" || profile === "unconfined";
  if (!known && !profile.startsWith("localhost/")) {
    errors.push(invalidValue(field, profile, `invalid AppArmor profile name: ${JSON.stringify(profile)}`));
  }
  return errors;
}
