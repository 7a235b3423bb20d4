/** Tells the other servers what a failed replica can still read, and asks them the same. */
import type { World } from "#lib/base/index.ts";
import { DiskError } from "#store/member/index.ts";
import { type NodeFile, readNodeFile } from "../../config/data-directory/node-file.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import { bindAddress } from "../../config/network/addresses.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { findRecoverableStoreState } from "../../recovery/recoverable-store-state.ts";
import type { ReplicaComparison, ReplicaState } from "../../recovery/replica-comparison.ts";
import { askForReplicas, peerAddressesIn, serveReplicas } from "../../recovery/replica-exchange.ts";

interface Context {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
}

interface OwnContents {
  readonly state: ReplicaState;
  /** The servers' peer addresses. */
  readonly recorded: ReadonlyMap<string, string>;
}

export class FailedReplicaSurvey implements AsyncDisposable {
  readonly #context: Context;
  /** Read only once, because that takes as long as a start. The node restarts when the files change. */
  #own: OwnContents | undefined;
  #listener: AsyncDisposable | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Also answers the other servers from now on. Returns undefined if it fails, as while `agent recover` has the log. */
  async compare(): Promise<ReplicaComparison | undefined> {
    const { world, config, paths } = this.#context;
    try {
      const node = readNodeFile(paths.node)!;
      const { state, recorded } = (this.#own ??= await this.#readOwn(node));
      const own = { paths, cluster: node.cluster, state };
      this.#listener ??= serveReplicas(own, { hostname: bindAddress(config), port: config.peerPort });
      return await askForReplicas(own, { recorded, defaultPort: config.peerPort });
    } catch (error) {
      world.log.debug("failed to compare the replicas", { error });
      return undefined;
    }
  }

  async #readOwn(node: NodeFile): Promise<OwnContents> {
    const { revision, kvs } = await findRecoverableStoreState(this.#context.paths, node).catch((error: unknown) => {
      if (error instanceof DiskError && error.type === "Locked") throw error;
      return { revision: 0, kvs: [] };
    });
    return { state: { name: node.nodeName, isDamaged: true, revision }, recorded: peerAddressesIn(kvs) };
  }

  /** Frees the peer port, and forgets the other servers' states, until the next `compare`. */
  async [Symbol.asyncDispose](): Promise<void> {
    const listener = this.#listener;
    this.#listener = undefined;
    await listener?.[Symbol.asyncDispose]();
  }
}
