/** The `node.json` of a running node. Every change is persisted before its method returns. */
import { type Cancel, checkFormat, clusterFormats, equalJson } from "#lib/base/index.ts";
import type { NodeFile, NodeFileCluster } from "./node-file.ts";

export class NodeIdentity {
  /** The data directory held no node. */
  readonly isFirstStart: boolean;
  /** Whether the machine's addresses or hostname changed since the last start. */
  readonly hasMoved: boolean;
  readonly #write: (file: NodeFile) => void;
  readonly #followers = new Set<() => void>();
  #file: NodeFile;

  constructor(
    write: (file: NodeFile) => void,
    file: NodeFile,
    start: { readonly isFirstStart: boolean; readonly hasMoved?: boolean },
  ) {
    this.isFirstStart = start.isFirstStart;
    this.hasMoved = start.hasMoved ?? false;
    this.#write = write;
    this.#file = file;
  }

  get cluster(): NodeFileCluster {
    return this.#file.cluster;
  }

  /** The highest cluster format that the data directory may hold. */
  get dataFormat(): number {
    return this.#file.format;
  }

  /**
   * Records the cluster's format, which the node may write once this returns.
   *
   * @throws UnreadableFormatError if this binary does not support it
   */
  setClusterFormat(format: number): void {
    if (format === (this.cluster.format ?? clusterFormats.min)) return;
    checkFormat("dataDirectory", "the cluster's data", format);
    const next = { ...this.#file, format: Math.max(this.dataFormat, format), cluster: { ...this.cluster, format } };
    this.#write(next);
    this.#file = next;
  }

  /** Undefined until the pod network has been set up once. */
  get podCidr(): string | undefined {
    return this.#file.nodePodCidr;
  }

  /** Persists the current state, including this start's flags. Call it only once those flags are known to work. */
  save(): void {
    this.#write(this.#file);
  }

  setPodCidr(nodePodCidr: string): void {
    this.#change({ ...this.#file, nodePodCidr });
  }

  changeCluster(
    change: Partial<
      Pick<NodeFileCluster, "servers" | "apiAddress" | "clusterId" | "hasLeft" | "role" | "memberId" | "replica">
    >,
  ): void {
    const { servers, apiAddress } = this.cluster;
    try {
      this.#change({ ...this.#file, cluster: { ...this.cluster, ...change } });
    } finally {
      // Notify listeners even if the write failed, for example on a full disk.
      const isSame = equalJson(servers, this.cluster.servers) && equalJson(apiAddress, this.cluster.apiAddress);
      if (!isSame) for (const onChange of this.#followers) onChange();
    }
  }

  /** Calls `onChange` after each change of `cluster.servers` or `cluster.apiAddress`. */
  followServers(onChange: () => void): Cancel {
    this.#followers.add(onChange);
    return () => void this.#followers.delete(onChange);
  }

  #change(next: NodeFile): void {
    if (equalJson(next, this.#file)) return;
    this.#file = next;
    this.save();
  }
}
