/** Validation of pod and container security contexts, including Windows options. */
import { toInvalidFieldErrors, validateDns1123Subdomain, validateOptionalOneOf } from "#api/meta/checks.ts";
import { byteLength, checkUserId } from "#api/meta/names.ts";
import { duplicate, forbiddenField, invalidValue, notSupported, required, tooLong } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  AppArmorProfile,
  PodSecurityContext,
  PodSpec,
  SeccompProfile,
  SecurityContext,
  WindowsSecurityContextOptions,
} from "#api/types/core.v1.ts";
import { validateLocalDescendingPath } from "./paths.ts";

export function validatePodSecurityContext(
  context: PodSecurityContext | undefined,
  spec: PodSpec,
  path: string,
): FieldError[] {
  if (!context) return [];
  const errors: FieldError[] = [];
  for (const field of ["fsGroup", "runAsUser", "runAsGroup"] as const) {
    const id = context[field];
    if (id !== undefined) errors.push(...toInvalidFieldErrors(`${path}.${field}`, id, checkUserId(id)));
  }
  for (const [index, id] of (context.supplementalGroups ?? []).entries()) {
    errors.push(...toInvalidFieldErrors(`${path}.supplementalGroups[${index}]`, id, checkUserId(id)));
  }
  if (spec.shareProcessNamespace && spec.hostPID) {
    const detail = "ShareProcessNamespace and HostPID cannot both be enabled";
    errors.push(invalidValue(`${path}.shareProcessNamespace`, true, detail));
  }
  errors.push(
    ...validateSysctls(context, spec, `${path}.sysctls`),
    ...validateOptionalOneOf(`${path}.fsGroupChangePolicy`, context.fsGroupChangePolicy, ["Always", "OnRootMismatch"]),
    ...validateSeccompProfile(context.seccompProfile, `${path}.seccompProfile`),
    ...validateWindowsOptions(context.windowsOptions, `${path}.windowsOptions`),
    ...validateAppArmorProfile(context.appArmorProfile, `${path}.appArmorProfile`),
    ...validateOptionalOneOf(`${path}.supplementalGroupsPolicy`, context.supplementalGroupsPolicy, ["Merge", "Strict"]),
    ...validateOptionalOneOf(`${path}.seLinuxChangePolicy`, context.seLinuxChangePolicy, ["MountOption", "Recursive"]),
  );
  return errors;
}

export function validateSecurityContext(
  context: SecurityContext | undefined,
  path: string,
  options: { readonly hostUsers: boolean },
): FieldError[] {
  if (!context) return [];
  const errors: FieldError[] = [];
  for (const field of ["runAsUser", "runAsGroup"] as const) {
    const id = context[field];
    if (id !== undefined) errors.push(...toInvalidFieldErrors(`${path}.${field}`, id, checkUserId(id)));
  }
  errors.push(...validateOptionalOneOf(`${path}.procMount`, context.procMount, ["Default", "Unmasked"]));
  if (options.hostUsers && context.procMount === "Unmasked") {
    const detail = "`hostUsers` must be false to use `Unmasked`";
    errors.push(invalidValue(`${path}.procMount`, context.procMount, detail));
  }
  errors.push(...validateSeccompProfile(context.seccompProfile, `${path}.seccompProfile`));
  if (context.allowPrivilegeEscalation === false) {
    if (context.privileged) {
      const detail = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
      errors.push(invalidValue(path, context, detail));
    }
    if (context.capabilities?.add?.includes("CAP_SYS_ADMIN")) {
      const detail = "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN";
      errors.push(invalidValue(path, context, detail));
    }
  }
  errors.push(
    ...validateWindowsOptions(context.windowsOptions, `${path}.windowsOptions`),
    ...validateAppArmorProfile(context.appArmorProfile, `${path}.appArmorProfile`),
  );
  return errors;
}

/** A pod with its own user namespace cannot use other namespaces of the host. */
export function validateHostUsers(spec: PodSpec, path: string): FieldError[] {
  if (spec.hostUsers !== false) return [];
  const detail = "when `pod.Spec.HostUsers` is false";
  const errors: FieldError[] = [];
  if (spec.hostNetwork) errors.push(forbiddenField(`${path}.hostNetwork`, detail));
  if (spec.hostPID) errors.push(forbiddenField(`${path}.HostPID`, detail));
  if (spec.hostIPC) errors.push(forbiddenField(`${path}.HostIPC`, detail));
  for (const list of ["initContainers", "containers", "ephemeralContainers"] as const) {
    for (const [index, { volumeDevices }] of (spec[list] ?? []).entries()) {
      if (!volumeDevices?.length) continue;
      errors.push(forbiddenField(`${path}.${list}[${index}].volumeDevices`, "when `hostUsers` is false"));
    }
  }
  return errors;
}

const sysctlSegment = "[a-z0-9]([-_a-z0-9]*[a-z0-9])?";
const sysctlPattern = `^(${sysctlSegment}[\\./])*${sysctlSegment}$`;
const sysctlRegex = new RegExp(sysctlPattern);
const sysctlLengthMax = 253;
const ipcSysctls = /^(kernel\.(shm|msg|sem)|fs\.mqueue\.)/;

function validateSysctls(context: PodSecurityContext, spec: PodSpec, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  for (const [index, { name = "" }] of (context.sysctls ?? []).entries()) {
    const field = `${path}[${index}].name`;
    if (name === "") errors.push(required(field));
    else if (name.length > sysctlLengthMax || !sysctlRegex.test(name)) {
      const detail = `must have at most ${sysctlLengthMax} characters and match regex ${sysctlPattern}`;
      errors.push(invalidValue(field, name, detail));
    } else if (seen.has(name)) errors.push(duplicate(field, name));
    const dotted = name.replaceAll("/", ".");
    if (spec.hostNetwork && dotted.startsWith("net.")) {
      errors.push(invalidValue(field, name, "may not be specified when 'hostNetwork' is true"));
    } else if (spec.hostIPC && ipcSysctls.test(dotted)) {
      errors.push(invalidValue(field, name, "may not be specified when 'hostIPC' is true"));
    }
    seen.add(name);
  }
  return errors;
}

const profileTypes = ["Localhost", "RuntimeDefault", "Unconfined"];

function validateSeccompProfile(profile: SeccompProfile | undefined, path: string): FieldError[] {
  if (!profile) return [];
  const errors: FieldError[] = [];
  if (!profile.type) errors.push(required(`${path}.type`, "type is required when seccompProfile is set"));
  else if (!profileTypes.includes(profile.type)) {
    errors.push(notSupported(`${path}.type`, profile.type, profileTypes));
  }
  const local = profile.localhostProfile;
  if (profile.type === "Localhost") {
    errors.push(
      ...(local === undefined
        ? [required(`${path}.localhostProfile`, "must be set when seccomp type is Localhost")]
        : validateLocalDescendingPath(local, `${path}.localhostProfile`)),
    );
  } else if (local !== undefined) {
    const detail = "can only be set when seccomp type is Localhost";
    errors.push(invalidValue(`${path}.localhostProfile`, profile, detail));
  }
  return errors;
}

const appArmorPathLengthMax = 4095;

function validateAppArmorProfile(profile: AppArmorProfile | undefined, path: string): FieldError[] {
  if (!profile) return [];
  const field = `${path}.localhostProfile`;
  const local = profile.localhostProfile;
  if (!profile.type) return [required(`${path}.type`, "type is required when appArmorProfile is set")];
  if (!profileTypes.includes(profile.type)) return [notSupported(`${path}.type`, profile.type, profileTypes)];
  if (profile.type !== "Localhost") {
    if (local === undefined) return [];
    return [invalidValue(field, local, "can only be set when AppArmor type is Localhost")];
  }
  const errors: FieldError[] = [];
  if (local === undefined || local === "") {
    errors.push(required(field, "must be set when AppArmor type is Localhost"));
  } else if (local.trim() !== local) {
    errors.push(invalidValue(field, local, "must not be padded with whitespace"));
  }
  if (byteLength(local ?? "") > appArmorPathLengthMax) errors.push(tooLong(field, appArmorPathLengthMax));
  return errors;
}

const credentialSpecKibMax = 64;
const controlCharacters = /\p{Cc}/u;
const netBiosDomain = /^[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}$/;
const dnsLabel = "[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?";
const dnsDomain = new RegExp(`^${dnsLabel}(?:\\.${dnsLabel})*$`);

function validateWindowsOptions(options: WindowsSecurityContextOptions | undefined, path: string): FieldError[] {
  if (!options) return [];
  const errors: FieldError[] = [];
  const { gmsaCredentialSpecName: specName, gmsaCredentialSpec: spec, runAsUserName: userName } = options;
  if (specName !== undefined) errors.push(...validateDns1123Subdomain(specName, `${path}.gmsaCredentialSpecName`));
  if (spec === "") {
    errors.push(invalidValue(`${path}.gmsaCredentialSpec`, spec, "gmsaCredentialSpec cannot be an empty string"));
  } else if (spec !== undefined && byteLength(spec) > credentialSpecKibMax * 1024) {
    const detail = `gmsaCredentialSpec size must be under ${credentialSpecKibMax} KiB`;
    errors.push(invalidValue(`${path}.gmsaCredentialSpec`, spec, detail));
  }
  if (userName !== undefined)
    errors.push(...toInvalidFieldErrors(`${path}.runAsUserName`, userName, checkUserName(userName)));
  return errors;
}

/** Accepts `USER` or `DOMAIN\USER`. */
function checkUserName(name: string): string[] {
  if (name === "") return ["runAsUserName cannot be an empty string"];
  if (controlCharacters.test(name)) return ["runAsUserName cannot contain control characters"];
  const parts = name.split("\\");
  if (parts.length > 2) return ["runAsUserName cannot contain more than one backslash"];
  const user = parts[parts.length - 1] ?? "";
  const domain = parts.length === 2 ? (parts[0] ?? "") : undefined;
  const messages: string[] = [];
  if (domain !== undefined && byteLength(domain) >= 256) {
    messages.push("runAsUserName's Domain length must be under 256 characters");
  }
  if (domain !== undefined && !netBiosDomain.test(domain) && !dnsDomain.test(domain)) {
    messages.push("runAsUserName's Domain doesn't match the NetBios nor the DNS format");
  }
  if (user === "") messages.push("runAsUserName's User cannot be empty");
  else if (byteLength(user) > 104) messages.push("runAsUserName's User length must not be longer than 104 characters");
  if (/^[. ]+$/.test(user)) messages.push("runAsUserName's User cannot contain only periods or spaces");
  if (/["/\\:;|=,+*?<>@[\]]/.test(user)) {
    messages.push("runAsUserName's User cannot contain the following characters: \"/\\:;|=,+*?<>@[]");
  }
  return messages;
}
