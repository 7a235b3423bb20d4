/**
 * Caches the runtime's sandboxes and containers by pod. It relists after a change, and all pod workers share the
 * result, so a burst of changes costs a single listing.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/pleg
 */
import type { ContainerStatus, Runtime, SandboxStatus } from "#node/runtime/index.ts";
import type { PodWorkerMetrics } from "../stats/pod-worker-metrics.ts";

export interface RuntimePod {
  /** Newest attempt first. */
  readonly sandboxes: readonly SandboxStatus[];
  readonly containers: readonly ContainerStatus[];
}

export interface RuntimeCache {
  /** The result reflects every `invalidate` call made before this one. */
  pod(uid: string): Promise<RuntimePod>;
  all(): Promise<Iterable<RuntimePod>>;
  /** Returns the uids of all pods that the runtime knows. */
  uids(): Promise<readonly string[]>;
  /** Returns the UID of a sandbox's pod, as of the last listing. */
  uidOfSandbox(sandboxId: string): string | undefined;
  /** Makes the next call relist. */
  invalidate(): void;
}

const unknownPod: RuntimePod = { sandboxes: [], containers: [] };

export function createRuntimeCache(runtime: Runtime, metrics: PodWorkerMetrics): RuntimeCache {
  let version = 0;
  let listing: { readonly version: number; readonly result: Promise<ReadonlyMap<string, RuntimePod>> } | undefined;
  let uidBySandbox: ReadonlyMap<string, string> = new Map();

  async function list(): Promise<ReadonlyMap<string, RuntimePod>> {
    const endListing = metrics.beginListing();
    const [sandboxes, containers] = await Promise.all([runtime.listSandboxes(), runtime.listContainers()]);
    endListing();
    const byUid = new Map<string, { sandboxes: SandboxStatus[]; containers: ContainerStatus[] }>();
    const uids = new Map<string, string>();
    for (const sandbox of sandboxes) {
      const pod = byUid.get(sandbox.podUid) ?? { sandboxes: [], containers: [] };
      byUid.set(sandbox.podUid, pod);
      pod.sandboxes.push(sandbox);
      uids.set(sandbox.id, sandbox.podUid);
    }
    for (const container of containers) byUid.get(uids.get(container.sandboxId) ?? "")?.containers.push(container);
    for (const pod of byUid.values()) pod.sandboxes.sort((a, b) => b.attempt - a.attempt);
    uidBySandbox = uids;
    return byUid;
  }

  function current(): Promise<ReadonlyMap<string, RuntimePod>> {
    if (listing?.version !== version) {
      const started = { version, result: list() };
      listing = started;
      // Do not cache a failed listing.
      started.result.catch(() => {
        if (listing === started) listing = undefined;
      });
    }
    return listing.result;
  }

  return {
    pod: async (uid) => (await current()).get(uid) ?? unknownPod,
    all: async () => (await current()).values(),
    uids: async () => [...(await current()).keys()],
    uidOfSandbox: (sandboxId) => uidBySandbox.get(sandboxId),
    invalidate: () => void version++,
  };
}
