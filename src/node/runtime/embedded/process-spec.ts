/** Turns a container's configuration and its image into what execve gets. */
import { resolveCapabilities } from "./capabilities.ts";
import { defaultPath, parseSignal, signals } from "#lib/linux/index.ts";
import { checkPathLength } from "../images/layered-rootfs.ts";
import { type ContainerConfig, RuntimeError } from "../types.ts";
import type { ProcessSpec } from "./records.ts";
import { buildProfileFilter } from "./seccomp/profile-filter.ts";
import { type ProfileContext, parseSeccompProfile } from "./seccomp/profile.ts";
import { type ResolvedUser, resolveUser } from "./users.ts";

/** The part of an OCI image configuration that describes how to run the image. */
export interface ImageProcessConfig {
  readonly entrypoint: readonly string[];
  readonly cmd: readonly string[];
  readonly env: readonly string[];
  readonly workingDirectory: string;
  readonly user: string;
  readonly stopSignal: string;
  /** The `VOLUME` paths. */
  readonly volumes?: readonly string[];
}

export interface ProcessContext {
  readonly config: ContainerConfig;
  readonly image: ImageProcessConfig;
  readonly hostname: string;
  readonly passwd: string;
  readonly group: string;
  /**
   * The contents of the profile that `config` names, and the host's properties. Absent if `config` names no profile.
   */
  readonly seccompProfile?: { readonly text: string } & Omit<ProfileContext, "capabilities">;
  readonly appArmorProfile?: string | undefined;
}

export function resolveProcess(context: ProcessContext): ProcessSpec {
  const { config, image } = context;
  const { security } = config;
  const argv = resolveArguments(config, image);
  if (argv.length === 0 || argv[0] === "") throw new RuntimeError("CreateFailed", "no command specified");
  const workingDirectory = config.workingDirectory || image.workingDirectory || "/";
  checkPathLength(workingDirectory);
  try {
    const user = resolveUser({
      imageUser: config.overrides?.user ?? image.user,
      groupNames: config.overrides?.groups,
      runAsUser: security.runAsUser,
      runAsUserName: security.runAsUserName,
      runAsGroup: security.runAsGroup,
      supplementalGroups: security.supplementalGroups,
      hasStrictGroups: security.hasStrictGroups,
      passwd: context.passwd,
      group: context.group,
    });
    const { privileged, addCapabilities: add, dropCapabilities: drop } = security;
    const capabilities = resolveCapabilities({ privileged, add, drop });
    return {
      argv,
      env: resolveEnvironment(context, user.home),
      workingDirectory,
      user,
      capabilities,
      ...(config.overrides?.limits && { limits: config.overrides.limits }),
      noNewPrivileges: !security.allowPrivilegeEscalation && !privileged,
      seccomp: security.seccomp !== "unconfined" && !privileged,
      appArmorProfile: context.appArmorProfile,
      ...compileProfile(context, capabilities),
    };
  } catch (error) {
    if (error instanceof RangeError) throw new RuntimeError("CreateFailed", error.message, error);
    throw error;
  }
}

/** The container's `runAsGroup` and supplementary groups still apply, unless `user` includes a group. */
export function resolveExecUser(
  user: string,
  { security, overrides }: ContainerConfig,
  files: Pick<ProcessContext, "passwd" | "group">,
): ResolvedUser {
  const { supplementalGroups, hasStrictGroups } = security;
  const runAsGroup = user.includes(":") ? undefined : security.runAsGroup;
  try {
    return resolveUser({
      ...files,
      imageUser: user,
      runAsGroup,
      supplementalGroups,
      hasStrictGroups,
      groupNames: overrides?.groups,
    });
  } catch (error) {
    throw error instanceof RangeError ? new RuntimeError("StartFailed", error.message, error) : error;
  }
}

function compileProfile({ config, seccompProfile }: ProcessContext, capabilities: readonly string[]) {
  const { seccomp, privileged } = config.security;
  if (typeof seccomp === "string" || privileged) return {};
  const { text, ...machine } = seccompProfile!;
  try {
    return { seccompFilter: buildProfileFilter(parseSeccompProfile(text, { ...machine, capabilities })).toBase64() };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new RuntimeError("CreateFailed", `invalid seccomp profile "${seccomp.path}": ${error.message}`, error);
  }
}

/** `command` replaces the entrypoint and also drops the image's arguments. `args` replaces only the arguments. */
function resolveArguments(config: ContainerConfig, image: ImageProcessConfig): readonly string[] {
  if (config.command.length > 0) return [...config.command, ...config.args];
  const kept = (part: "entrypoint" | "cmd") => (config.overrides?.without?.includes(part) ? [] : image[part]);
  return [...kept("entrypoint"), ...(config.args.length > 0 ? config.args : kept("cmd"))];
}

/** Later values win. Each name appears once, at the position of its first entry. */
function resolveEnvironment(context: ProcessContext, home: string): readonly string[] {
  const values = new Map<string, string>([
    ["PATH", defaultPath],
    ["HOSTNAME", context.hostname],
  ]);
  if (context.config.tty) values.set("TERM", "xterm");
  for (const entry of context.image.env) {
    const separator = entry.indexOf("=");
    if (separator > 0) values.set(entry.slice(0, separator), entry.slice(separator + 1));
  }
  for (const { name, value } of context.config.env) values.set(name, value);
  if (!values.has("HOME")) values.set("HOME", home);
  return [...values].map(([name, value]) => `${name}=${value}`);
}

export function resolveStopSignal({ stopSignal }: ContainerConfig, image: ImageProcessConfig): number {
  if (stopSignal === undefined) return parseSignal(image.stopSignal) ?? signals.SIGTERM;
  const signal = parseSignal(stopSignal);
  if (signal === undefined) throw new RuntimeError("CreateFailed", `unknown stop signal ${stopSignal}`);
  return signal;
}
