/** The system calls that make the namespaces of a sandbox, and the process that holds them. */
import { AT_FDCWD, CLONE, O } from "#lib/linux/index.ts";
import type { SandboxConfig } from "../types.ts";
import { becomeResident } from "./resident.ts";
import { resetSignals, step, waitAt, type Step } from "./steps.ts";
import { becomeRoot, idsPerSandbox } from "./user-namespace.ts";

/** A pause process has these files. Later versions adopt running ones, so the numbers must stay. */
export const pauseFiles = { lifeline: 3, lifelineEnd: 4, fence: 5 } as const;

export interface PausePlan {
  readonly config: SandboxConfig;
  /** `program` is an open descriptor of `pauseProgram`. */
  readonly program: number;
  /** `directory` is the directory of the sandbox, for the list of processes. */
  readonly directory: string;
  /** The shim opens it when the process is on record and its users are mapped. */
  readonly gate: number;
  readonly files: Readonly<Record<keyof typeof pauseFiles, number>>;
}

/** The process must be born with `pauseCloneFlags`. */
export function planPause({ config, program, directory, gate, files }: PausePlan): readonly Step[] {
  const isVisible = sharesProcesses(config);
  return [
    ...waitAt(gate, "wait for the shim"),
    ...(config.hostUsers ? [] : becomeRoot),
    step("unshare", "create namespaces", [sandboxNamespaces(config)]),
    ...(config.hostNetwork ? [] : prepareNetwork(config)),
    ...Object.entries(config.sysctls).flatMap(([name, value]) => writeSysctl(name, value)),
    // Signals stay blocked, so that a service manager that ends the agent's group does not end pods. Process 1 of a
    // namespace ignores them anyway, and blocked ones would pile up.
    ...(isVisible ? resetSignals() : []),
    ...becomeResident({ program, argv: isVisible ? ["/pause"] : ["/pause", directory], files, places: pauseFiles }),
  ];
}

export const sharesProcesses = (config: SandboxConfig): boolean => config.shareProcessNamespace && !config.hostPid;

export const pauseCloneFlags = (config: SandboxConfig): number =>
  (config.hostUsers ? 0 : CLONE.NEWUSER) | (sharesProcesses(config) ? CLONE.NEWPID : 0);

const sandboxNamespaces = (config: SandboxConfig): number =>
  (config.hostNetwork ? 0 : CLONE.NEWNET | CLONE.NEWUTS) | (config.hostIpc ? 0 : CLONE.NEWIPC);

/** Enters the network, UTS and IPC namespaces of a sandbox. `pause` is a pidfd. */
export function enterSandbox(config: SandboxConfig, pause: number): Step[] {
  const flags = sandboxNamespaces(config);
  return flags === 0 ? [] : [step("setns", "enter the sandbox", [pause, flags])];
}

function prepareNetwork({ hostname, hostUsers }: SandboxConfig): Step[] {
  return [
    step("sethostname", "sethostname", [hostname, Buffer.byteLength(hostname)]),
    // In a pod's own network, ports below 1024 and ping need no privilege. Other runtimes do the same.
    ...writeSysctl("net.ipv4.ip_unprivileged_port_start", "0"),
    ...writeSysctl("net.ipv4.ping_group_range", `0 ${(hostUsers ? 2 ** 31 : idsPerSandbox) - 1}`),
  ];
}

function writeSysctl(name: string, value: string): Step[] {
  const what = `sysctl ${name}=${value}`;
  const path = `/proc/sys/${name.includes("/") ? name : name.replaceAll(".", "/")}`;
  const file = step("openat", what, [AT_FDCWD, path, O.WRONLY | O.CLOEXEC, 0]);
  return [file, step("write", what, [{ resultOf: file }, value, Buffer.byteLength(value)])];
}
