/**
 * The sandboxes and containers of the runtime, by pod. The cache is listed anew after a change, and all pod workers
 * share the list, so a burst of changes costs one listing.
 */
import type { ContainerStatus, Runtime, SandboxStatus } from "#node/runtime/index.ts";
import type { WorkMetrics } from "../stats/work-metrics.ts";

export interface RuntimePod {
  /** The newest attempt is first. */
  readonly sandboxes: readonly SandboxStatus[];
  readonly containers: readonly ContainerStatus[];
}

export interface RuntimeCache {
  /** The result is at least as new as the moment of the call. */
  pod(uid: string): Promise<RuntimePod>;
  /** Returns the uids of all pods that the runtime knows. */
  uids(): Promise<readonly string[]>;
  /** Returns the pod of a sandbox, as of the last listing. */
  uidOfSandbox(sandboxId: string): string | undefined;
  /** The next call lists anew. */
  invalidate(): void;
}

const unknownPod: RuntimePod = { sandboxes: [], containers: [] };

export function createRuntimeCache(runtime: Runtime, metrics: WorkMetrics): RuntimeCache {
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
      // A listing that failed is not kept.
      started.result.catch(() => {
        if (listing === started) listing = undefined;
      });
    }
    return listing.result;
  }

  return {
    pod: async (uid) => (await current()).get(uid) ?? unknownPod,
    uids: async () => [...(await current()).keys()],
    uidOfSandbox: (sandboxId) => uidBySandbox.get(sandboxId),
    invalidate: () => void version++,
  };
}
