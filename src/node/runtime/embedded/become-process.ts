/** The final steps of starting a container process or an exec: user, capabilities, seccomp filter and execve. */
import {
  type Architecture,
  AT_EACCESS,
  AT_FDCWD,
  defaultPath,
  instructionBytes,
  PR,
  RESOLVE,
  SECCOMP_SET_MODE_FILTER,
  X_OK,
} from "#lib/linux/index.ts";
import { type Capability, capabilityNames, capabilityNumber, encodeCapabilities } from "./capabilities.ts";
import type { ProcessSpec } from "./records.ts";
import { buildDefaultFilter } from "./seccomp/default-filter.ts";
import {
  type SyscallArgument,
  close,
  closeAllBut,
  markFdsCloseOnExec,
  openPath,
  resetSignals,
  type SyscallStep,
  step,
  stringList,
} from "./steps.ts";

export interface ExecvePlan {
  readonly architecture: Architecture;
  /** The descriptor on which the child reports a failure. A successful execve closes it. */
  readonly statusFd: number;
  readonly process: ProcessSpec;
}

/** With `dropBounding`, the process can never gain capabilities beyond its initial set. */
export function planExecve(plan: ExecvePlan, dropBounding: boolean): SyscallStep[] {
  const { seccompFilter } = plan.process;
  // Install a profile's filter last, so that execve is the only setup call that the profile has to allow.
  const confine = seccompFilter === undefined ? [] : [seccompFilterStep(Uint8Array.fromBase64(seccompFilter))];
  return [...becomeUser(plan, dropBounding), ...execute(plan.process, confine)];
}

export function seccompFilterStep(filter: Uint8Array): SyscallStep {
  const program: SyscallArgument = { words: [filter.byteLength / instructionBytes, filter] };
  return step("seccomp", "install seccomp filter", [SECCOMP_SET_MODE_FILTER, 0, program]);
}

function becomeUser(plan: ExecvePlan, dropBounding: boolean): SyscallStep[] {
  const { process } = plan;
  const { user } = process;
  const kept = new Set(process.capabilities);
  const steps: SyscallStep[] = [...resetSignals(), ...closeFiles(plan.statusFd)];
  if (process.noNewPrivileges) steps.push(step("prctl", "set no_new_privs", [PR.SET_NO_NEW_PRIVS, 1, 0, 0, 0]));
  // Install the filter before dropping capabilities, because installing a filter requires a capability unless
  // no_new_privs is set. The default filter allows the remaining steps.
  const hasProfile = process.seccompFilter !== undefined;
  if (process.seccomp && !hasProfile)
    steps.push(seccompFilterStep(buildDefaultFilter(plan.architecture, process.capabilities)));
  if (dropBounding) {
    for (const name of capabilityNames) {
      if (kept.has(name)) continue;
      // An older kernel returns EINVAL for a capability that it does not know.
      const args = [PR.CAPBSET_DROP, capabilityNumber(name), 0, 0, 0];
      steps.push(step("prctl", `drop capability ${name}`, args, ["EINVAL"]));
    }
  }
  const groups = new Uint8Array(Uint32Array.from(user.groups).buffer);
  // Keep SYS_ADMIN in order to install the profile's filter. SYS_ADMIN is not in the bounding set, so execve drops it.
  const capabilities: readonly Capability[] =
    hasProfile && !process.noNewPrivileges ? [...process.capabilities, "SYS_ADMIN"] : process.capabilities;
  steps.push(
    // execve clears the capabilities of non-root users. With no_new_privs, an executable file can grant only the
    // capabilities that the process held before execve.
    step("prctl", "keep capabilities", [PR.SET_KEEPCAPS, 1, 0, 0, 0]),
    step("setgroups", "set supplementary groups", [user.groups.length, groups]),
    step("setresgid", `set group ${user.gid}`, [user.gid, user.gid, user.gid]),
    step("setresuid", `set user ${user.uid}`, [user.uid, user.uid, user.uid]),
    // As with runc, the user needs no permission for the working directory, which is often /root.
    setCapabilities([...capabilities, "DAC_OVERRIDE"]),
    ...enterWorkingDirectory(process.workingDirectory),
    setCapabilities(capabilities),
    step("prctl", "clear ambient capabilities", [PR.CAP_AMBIENT, PR.CAP_AMBIENT_CLEAR_ALL, 0, 0, 0]),
  );
  return steps;
}

/**
 * Changes directory without following magic links such as `/proc/1/cwd`, which could escape the container
 * (CVE-2024-21626).
 */
function enterWorkingDirectory(path: string): SyscallStep[] {
  const what = `chdir to cwd ("${path}") set in config failed`;
  const open = openPath(AT_FDCWD, path, RESOLVE.NO_MAGICLINKS, what);
  return [open, step("fchdir", what, [{ resultOf: open }]), close({ resultOf: open })];
}

function setCapabilities(capabilities: readonly Capability[]): SyscallStep {
  const { header, data } = encodeCapabilities(capabilities);
  return step("capset", "set capabilities", [header, data]);
}

/** Closes the host's descriptors early, so that no path such as `/proc/self/fd/7` leads to a host file. */
export const closeFiles = (statusFd: number): SyscallStep[] => [...closeAllBut([statusFd]), markFdsCloseOnExec];

/** Looks up the command like `execvp`, with the same messages as other runtimes. `confine` runs just before execve. */
function execute(process: ProcessSpec, confine: readonly SyscallStep[]): SyscallStep[] {
  const [command = ""] = process.argv;
  const argv = stringList(process.argv);
  const env = stringList(process.env);
  if (command.includes("/")) {
    return [
      step("newfstatat", `exec: "${command}": stat ${command}`, [AT_FDCWD, command, new Uint8Array(256), 0]),
      step("faccessat2", `exec: "${command}"`, [AT_FDCWD, command, X_OK, AT_EACCESS]),
      ...confine,
      step("execve", `exec ${command}`, [command, argv, env]),
    ];
  }
  return searchPath(process.env).flatMap((candidate) => {
    const path = `${candidate}/${command}`;
    return [
      step(
        "faccessat2",
        `exec: "${path}"`,
        [AT_FDCWD, path, X_OK, AT_EACCESS],
        ["ENOENT", "ENOTDIR", "EACCES", "ELOOP"],
        confine.length + 1,
      ),
      ...confine,
      // EACCES means that the candidate is a directory.
      step("execve", `exec ${path}`, [path, argv, env], ["EACCES"]),
    ];
  });
}

/** The shim plans steps for each directory, and an image's `PATH` can be megabytes long. */
const searchedDirectoriesMax = 1024;

function searchPath(env: readonly string[]): readonly string[] {
  const path = env.findLast((entry) => entry.startsWith("PATH="))?.slice("PATH=".length) || defaultPath;
  return path.split(":", searchedDirectoriesMax).map((entry) => (entry === "" ? "." : entry));
}

/** Returns the message for a failed start. An undefined `step` means that the command was not found. */
export function describeFailure(step: SyscallStep | undefined, errnoText: string, command: string): string {
  return step ? `${step.what}: ${errnoText}` : `exec: "${command}": executable file not found in $PATH`;
}
