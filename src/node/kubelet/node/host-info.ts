/** Facts about the host and the runtime, which the kubelet reads once at startup. */
import { basename } from "node:path/posix";
import type { RuntimeVersion } from "#node/runtime/index.ts";
import { type KubeletDependencies, podsDirectoryOf } from "../base.ts";
import type { MachineInfo } from "../host.ts";
import type { KubeletOptions } from "../options.ts";
import { hugePageCapacity } from "./huge-pages.ts";

export interface HostInfo {
  readonly machine: MachineInfo;
  readonly capacity: Readonly<Record<string, string>>;
  readonly runtimeVersion: RuntimeVersion;
  readonly podPidsLimit: number;
  readonly pidCapacity: number;
  /** Whether no kubelet has used this data directory before. */
  readonly isFirstStart: boolean;
}

const defaultMaxPods = 110;

/** Also starts the runtime and creates the kubelet's directory. */
export async function readHostInfo(
  { host, runtime, directory }: Pick<KubeletDependencies, "host" | "runtime" | "directory">,
  settings: Pick<KubeletOptions, "capacity" | "maxPods" | "podPidsLimit">,
): Promise<HostInfo> {
  const machine = await host.machine();
  await runtime.start();
  const capacity = settings.capacity ?? capacityOf(machine, settings.maxPods ?? defaultMaxPods);
  await host.makeDirectory(directory, 0o700);
  const podsDirectory = podsDirectoryOf(directory);
  const isFirstStart = !(await host.list(directory)).includes(basename(podsDirectory));
  // A full disk must not prevent startup.
  if (isFirstStart) await host.makeDirectory(podsDirectory, 0o755).catch(() => undefined);
  const { supplies } = await runtime.nodeStats(directory);
  const pidCapacity = supplies["pid.available"]?.capacity ?? 0;
  const podPidsLimit = settings.podPidsLimit ?? Math.floor(pidCapacity / 2);
  return { machine, capacity, podPidsLimit, pidCapacity, isFirstStart, runtimeVersion: await runtime.version() };
}

const capacityOf = (
  { cpus, memoryBytes, diskBytes, hugePages }: MachineInfo,
  maxPods: number,
): Readonly<Record<string, string>> => ({
  cpu: String(cpus),
  memory: `${Math.floor(memoryBytes / 1024)}Ki`,
  "ephemeral-storage": `${Math.floor(diskBytes / 1024)}Ki`,
  pods: String(maxPods),
  "hugepages-1Gi": "0",
  "hugepages-2Mi": "0",
  ...hugePageCapacity(hugePages),
});
