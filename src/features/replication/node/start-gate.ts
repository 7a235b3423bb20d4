/** Keeps pods from starting on a replicated volume until a cycle has shown that its standby has nothing newer. */
import { undefinedIfNotFound } from "#api/client/index.ts";
import { describeHolder, localDirectoryOf } from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { raceTimeout, untilAborted } from "#lib/base/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import { replicationNameOf, volumeReplications } from "../api/index.ts";
import type { SnapshotTree } from "./snapshot-tree.ts";

/** A standby that is down must not keep the pods down. If it returns with a newer copy, they are stopped then. */
const waitMsMax = 20_000;

export class StartGate {
  readonly #kubelet: KubeletExtensionContext;
  readonly #sent: SnapshotTree;
  /** Each resolves when its directory has been compared since this kubelet started, or nobody waits any longer. */
  readonly #compared = new Map<string, PromiseWithResolvers<void>>();
  readonly #rewound = new Set<string>();

  constructor(kubelet: KubeletExtensionContext, sent: SnapshotTree) {
    this.#kubelet = kubelet;
    this.#sent = sent;
  }

  report(directory: string, isRewound: boolean): void {
    if (isRewound) this.#rewound.add(directory);
    else this.#rewound.delete(directory);
    this.#comparedOf(directory).resolve();
  }

  async admit({ metadata }: Pod, volume: PersistentVolume, signal: AbortSignal): Promise<void> {
    const { world, nodeName, runtimePod } = this.#kubelet;
    const name = replicationNameOf({ namespace: metadata.namespace, nodeName });
    const directory = localDirectoryOf(volume);
    // A pod that has outlived the previous kubelet has its files already.
    if ((await runtimePod(metadata.uid)).containers.some(({ state }) => state === "running")) return;
    // A directory that a failover, move or restore has just made has no standby yet.
    if (!(await this.#sent.directoriesOf(name)).includes(directory)) return;

    const { promise, resolve } = this.#comparedOf(directory);
    const result = Promise.race([promise, this.#hasStandby(name).then((has) => (has ? promise : undefined))]);
    await untilAborted(raceTimeout(world.clock, waitMsMax, { result, late: undefined }), signal);
    resolve();
    if (this.#rewound.has(directory))
      throw new Error(`volume "${volume.metadata.name}" ${describeHolder({ kind: "conflict" })}`);
  }

  /** Without a server, no cycle will come. */
  #hasStandby(name: string): Promise<boolean> {
    return undefinedIfNotFound(this.#kubelet.client.get(volumeReplications, { name })).then(
      (replication) => replication?.status?.standby !== undefined,
      () => false,
    );
  }

  #comparedOf(directory: string): PromiseWithResolvers<void> {
    return this.#compared.getOrInsertComputed(directory, () => Promise.withResolvers());
  }
}
