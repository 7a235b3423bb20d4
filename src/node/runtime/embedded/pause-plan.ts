/** The system calls that create a sandbox's namespaces and the pause process that holds them. */
import { type Architecture, CLONE, PR } from "#lib/linux/index.ts";
import type { SandboxConfig } from "../types.ts";
import { seccompFilterStep } from "./execve-plan.ts";
import { planHelperExec } from "./helper-exec.ts";
import { buildDefaultFilter } from "./seccomp/default-filter.ts";
import { forkSiblingAndExit, resetSignals, step, waitAtBarrier, type SyscallStep, writeKernelFile } from "./steps.ts";
import { becomeRoot, idsPerSandbox } from "./user-namespace.ts";

/**
 * The descriptors of a pause process. Later versions of kubun adopt running pause processes, so the numbers must not
 * change.
 */
export const pauseFds = { lifeline: 3, lifelineEnd: 4, fence: 5 } as const;

export interface PausePlan {
  readonly config: SandboxConfig;
  readonly statusFd: number;
  /** An open descriptor of `pauseProgram`. */
  readonly program: number;
  /** The sandbox's directory, which is shown in the process list. */
  readonly directory: string;
  /** A pipe on which the process waits until the shim has recorded the process and written its ID mappings. */
  readonly gate: number;
  readonly files: Readonly<Record<keyof typeof pauseFds, number>>;
  readonly architecture: Architecture;
  /** An empty read-only file system. Set if the containers share the PID namespace, and so can see the process. */
  readonly emptyRoot: number | undefined;
  /** A pidfd of the pause process of `config.networkOf`. */
  readonly network?: number | undefined;
  /** The highest GID, if the host is itself in a user namespace. */
  readonly hostGidMax?: number | undefined;
}

/** Reports the PID of the pause process. */
export function planPause({
  config,
  statusFd,
  program,
  directory,
  gate,
  files,
  architecture,
  emptyRoot,
  network,
  hostGidMax = Infinity,
}: PausePlan): readonly SyscallStep[] {
  const isVisible = emptyRoot !== undefined;
  return [
    ...forkSiblingAndExit(pauseCloneFlags(config), statusFd),
    ...waitAtBarrier(gate, "wait for the shim"),
    ...(config.hostUsers ? [] : becomeRoot),
    step("unshare", "create namespaces", [sandboxNamespaces(config) & ~(network === undefined ? 0 : CLONE.NEWNET)]),
    ...(config.hostNetwork
      ? []
      : [step("sethostname", "sethostname", [config.hostname, Buffer.byteLength(config.hostname)])]),
    ...(network === undefined ? [] : [step("setns", "join the other pod's network", [network, CLONE.NEWNET])]),
    ...(config.hostNetwork || network !== undefined
      ? []
      : prepareNetwork(config.hostUsers ? hostGidMax : idsPerSandbox - 1)),
    ...Object.entries(config.sysctls).flatMap(([name, value]) => writeSysctl(name, value)),
    // Signals stay blocked, so that a service manager that stops the agent's cgroup does not stop pods. The exception
    // is PID 1 of a namespace, which ignores signals anyway, and for which blocked signals would pile up.
    ...(isVisible ? [...resetSignals(), ...confine(emptyRoot, architecture)] : []),
    ...planHelperExec({ program, argv: isVisible ? ["/pause"] : ["/pause", directory], files, descriptors: pauseFds }),
  ];
}

/** The user of Kubernetes' pause image. */
const pauseUser = 65_535;

/**
 * Drops all access to the host, because a container with SYS_PTRACE can open `/proc/1/root` and run code in this
 * process.
 */
function confine(emptyRoot: number, architecture: Architecture): SyscallStep[] {
  return [
    step("fchdir", "enter an empty root", [emptyRoot]),
    step("chroot", "enter an empty root", ["."]),
    step("setgroups", "leave all groups", [0, 0]),
    step("setresgid", `set group ${pauseUser}`, [pauseUser, pauseUser, pauseUser]),
    step("setresuid", `set user ${pauseUser}`, [pauseUser, pauseUser, pauseUser]),
    step("prctl", "set no_new_privs", [PR.SET_NO_NEW_PRIVS, 1, 0, 0, 0]),
    seccompFilterStep(buildDefaultFilter(architecture, [])),
  ];
}

export const sharesPidNamespace = (config: SandboxConfig): boolean => config.shareProcessNamespace && !config.hostPid;

const pauseCloneFlags = (config: SandboxConfig): number =>
  (config.hostUsers ? 0 : CLONE.NEWUSER) | (sharesPidNamespace(config) ? CLONE.NEWPID : 0);

const sandboxNamespaces = (config: SandboxConfig): number =>
  (config.hostNetwork ? 0 : CLONE.NEWNET | CLONE.NEWUTS) | (config.hostIpc ? 0 : CLONE.NEWIPC);

/** Enters the network, UTS and IPC namespaces of a sandbox. `pause` is a pidfd. */
export function enterSandbox(config: SandboxConfig, pause: number): SyscallStep[] {
  const flags = sandboxNamespaces(config);
  return flags === 0 ? [] : [step("setns", "enter the sandbox", [pause, flags])];
}

function prepareNetwork(gidMax: number): SyscallStep[] {
  return [
    // In a pod's own network namespace, ping and ports below 1024 need no privilege, as with other runtimes.
    ...writeSysctl("net.ipv4.ip_unprivileged_port_start", "0"),
    ...writeSysctl("net.ipv4.ping_group_range", `0 ${Math.min(gidMax, 2 ** 31 - 1)}`),
  ];
}

function writeSysctl(name: string, value: string): SyscallStep[] {
  const what = `sysctl ${name}=${value}`;
  const path = `/proc/sys/${name.includes("/") ? name : name.replaceAll(".", "/")}`;
  return writeKernelFile(path, value, what);
}
