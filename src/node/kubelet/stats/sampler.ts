/**
 * Samples the usage of the node, its pods and their containers. Requests that arrive close together share one sample,
 * so many scrapers cost no more than a single scraper.
 */
import type { Pod } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { ContainerStatus, ContainerUsage, NetworkUsage, Runtime, SandboxStatus } from "#node/runtime/index.ts";
import type { KubeletHost, MachineInfo } from "../host.ts";
import type { FileSystemUsage, MachineUsage } from "./machine-usage.ts";

export interface NodeSample {
  readonly nodeName: string;
  readonly machine: MachineInfo;
  readonly usage: MachineUsage;
  readonly pods: readonly PodSample[];
}

export interface PodSample {
  readonly pod: Pod;
  readonly sandbox: SandboxStatus;
  /** Total CPU time of all containers that the pod has ever had. */
  readonly cpuNs: number;
  readonly network: NetworkUsage | undefined;
  readonly containers: readonly ContainerSample[];
}

/** Usage of one of a pod's persistent volumes. */
export interface PvcUsageSample {
  /** The volume's name in the pod. */
  readonly volume: string;
  readonly claim: string;
  readonly usage: FileSystemUsage;
}

export interface ContainerSample {
  readonly status: ContainerStatus;
  readonly usage: ContainerUsage;
}

export interface SamplerOptions {
  readonly world: World;
  readonly nodeName: string;
  readonly host: KubeletHost;
  /** Returns undefined until the kubelet has started. */
  readonly machine: () => MachineInfo | undefined;
  readonly runtime: Runtime;
  readonly pods: () => Iterable<Pod>;
}

export interface Sampler {
  current(): Promise<NodeSample>;
  /** The sample before the latest, for computing rates. */
  readonly previous: NodeSample | undefined;
}

const sharedMs = 1_000;

export function createSampler(options: SamplerOptions): Sampler {
  const { clock } = options.world;
  let sampled: { readonly atMs: number; readonly sample: Promise<NodeSample> } | undefined;
  let latest: NodeSample | undefined;
  let previous: NodeSample | undefined;
  return {
    current() {
      if (sampled && clock.monotonicMs() - sampled.atMs < sharedMs) return sampled.sample;
      const started = { atMs: clock.monotonicMs(), sample: takeSample(options) };
      sampled = started;
      started.sample.then(
        (sample) => {
          previous = latest;
          latest = sample;
        },
        // Do not share a failure with later requests.
        () => (sampled = sampled === started ? undefined : sampled),
      );
      return started.sample;
    },
    get previous() {
      return previous;
    },
  };
}

async function takeSample({ nodeName, host, runtime, pods, ...options }: SamplerOptions): Promise<NodeSample> {
  const machine = options.machine();
  if (machine === undefined) throw new Error("the kubelet is starting");
  const [usage, used] = await Promise.all([host.usage(), runtime.usage()]);
  const [sandboxes, containers] = await Promise.all([runtime.listSandboxes(), runtime.listContainers()]);
  const podByUid = new Map<string | undefined, Pod>([...pods()].map((pod) => [pod.metadata.uid, pod]));
  const sandboxById = new Map(sandboxes.map((sandbox) => [sandbox.id, sandbox]));
  const statusById = new Map(containers.map((container) => [container.id, container]));
  const samples = used.flatMap((each): PodSample[] => {
    const sandbox = sandboxById.get(each.sandboxId);
    const pod = podByUid.get(sandbox?.podUid);
    if (sandbox === undefined || pod === undefined) return [];
    const own = [...each.containers].flatMap(([id, ofContainer]) => {
      const status = statusById.get(id);
      return status ? [{ status, usage: ofContainer }] : [];
    });
    const cpuNs = each.cpuNs ?? own.reduce((sum, container) => sum + container.usage.cpu.totalNs, 0);
    return [{ pod, sandbox, cpuNs, network: each.network, containers: own }];
  });
  return { nodeName, machine, usage, pods: samples };
}
