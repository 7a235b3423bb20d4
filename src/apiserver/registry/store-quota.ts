/**
 * Limits the total size of all objects, like etcd's `--quota-backend-bytes`. Every server keeps all objects in memory,
 * so without a limit one user could crash all servers at once. Deletions and changes that add no bytes are always
 * allowed.
 */
import { type ApiError, forbidden, type ResourceDefinition, storageBytes } from "#api/index.ts";
import { storeQuotaAnnotation } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { resourceName } from "./keys.ts";

export interface StoreQuotaOptions {
  readonly bytesMax: number;
  /** Returns the total object size of each resource, with the resource's name for messages. */
  readonly usage: () => Iterable<readonly [resource: string, bytes: number]>;
  readonly usageIn: (namespace: string) => number;
  readonly annotationsOf: (namespace: string) => Readonly<Record<string, string>> | undefined;
}

export interface StoreQuotaRequest {
  readonly definition: ResourceDefinition;
  readonly namespace: string;
  readonly name: string;
  readonly bytes: number;
  /** Undefined for a new object. */
  readonly formerBytes: number | undefined;
}

/** Fraction of the quota at which a problem is reported. */
const warningShare = 0.8;
/**
 * Once the quota is reached, there is a reserve up to this multiple of the quota. Within the reserve, system objects
 * can still be created, and existing objects can grow slightly, as with a status update.
 */
const reserveShare = 1.2;
const littleBytes = 4 * 1024;
const systemNamespaces: ReadonlySet<string> = new Set(["kube-system", "kube-node-lease"]);

/** Returns the bytes for a percentage of `totalBytes` or for a size, or undefined if the text is neither. */
export function parseStoreShare(text: string, totalBytes: number): number | undefined {
  if (/^\d+(\.\d+)?%$/.test(text)) return (totalBytes * Number.parseFloat(text)) / 100;
  // A bare number is more likely a percentage than bytes.
  return /^\d+(\.\d+)?([kMGT]|[KMGT]i)$/.test(text) ? storageBytes({ storage: text }) : undefined;
}

export class StoreQuota {
  readonly #options: StoreQuotaOptions;
  /**
   * Total size when the objects were last summed. Adding `#bytesSinceSum` gives an upper bound on the current size,
   * unless another server has written meanwhile. That is cheaper than summing on every write.
   */
  #estimatedBytes = Infinity;
  #bytesSinceSum = 0;
  /** The growth of the writes in flight, by namespace. */
  readonly #pendingBytes = new Map<string, number>();

  constructor(options: StoreQuotaOptions) {
    this.#options = options;
  }

  /** Throws Forbidden if the store has no room for the write. Dispose of the result when the write has ended. */
  reserve(growth: StoreQuotaRequest): Disposable | undefined {
    const added = growth.bytes - (growth.formerBytes ?? 0);
    if (added <= 0) return undefined;
    const { namespace } = growth;
    const share = namespace === "" ? undefined : this.#options.annotationsOf(namespace)?.[storeQuotaAnnotation];
    // Only controllers write slices. A refused update would leave a former address, which another pod may get next.
    const isSliceUpdate = growth.formerBytes !== undefined && growth.definition.group === "discovery.k8s.io";
    if (share !== undefined && !isSliceUpdate) this.#checkShare(growth, added, share);
    this.#checkTotal(growth, added);
    if (share === undefined) return undefined;
    this.#addPending(namespace, added);
    return { [Symbol.dispose]: () => this.#addPending(namespace, -added) };
  }

  #addPending(namespace: string, bytes: number): void {
    const sum = (this.#pendingBytes.get(namespace) ?? 0) + bytes;
    if (sum === 0) this.#pendingBytes.delete(namespace);
    else this.#pendingBytes.set(namespace, sum);
  }

  #checkTotal(growth: StoreQuotaRequest, added: number): void {
    const { bytesMax } = this.#options;
    this.#bytesSinceSum += added;
    if (this.#estimatedBytes + this.#bytesSinceSum <= bytesMax && this.#bytesSinceSum < bytesMax / 100) return;
    this.#bytesSinceSum = 0;
    this.#estimatedBytes = this.#usedBytes();
    if (this.#estimatedBytes + added > bytesMax * (mayUseReserve(growth, added) ? reserveShare : 1)) {
      throw this.#refusal(growth);
    }
  }

  /** An invalid share, which admission refuses, allows nothing. */
  #checkShare(growth: StoreQuotaRequest, added: number, share: string): void {
    const { bytesMax, usageIn } = this.#options;
    const { definition, namespace, name } = growth;
    const usedBytes = usageIn(namespace) + (this.#pendingBytes.get(namespace) ?? 0);
    const shareBytes = parseStoreShare(share, bytesMax) ?? 0;
    if (usedBytes + added <= shareBytes * (mayUseReserve(growth, added) ? reserveShare : 1)) return;
    const reason =
      `the namespace ${namespace} would exceed its share of the store, ${mebibytes(shareBytes)} MiB; delete objects, ` +
      `or ask an administrator to raise the namespace's annotation ${storeQuotaAnnotation}`;
    throw forbidden(resourceName(definition), name, reason);
  }

  /** Returns undefined while the store has enough room. */
  problem(): ComponentProblem | undefined {
    const { bytesMax, usage } = this.#options;
    const used = this.#usedBytes();
    if (used < bytesMax * warningShare) return undefined;
    const [resource, bytes] = [...usage()].reduce((a, b) => (b[1] > a[1] ? b : a));
    const detail = `the objects need ${mebibytes(used)} of ${mebibytes(bytesMax)} MiB; ${resource} have ${mebibytes(bytes)} MiB`;
    return { code: "StoreNearlyFull", detail };
  }

  #usedBytes(): number {
    let sum = 0;
    for (const [, bytes] of this.#options.usage()) sum += bytes;
    return sum;
  }

  #refusal({ definition, name }: StoreQuotaRequest): ApiError {
    const reason = `the store is full at ${mebibytes(this.#options.bytesMax)} MiB; "agent status" says what to do`;
    return forbidden(resourceName(definition), name, reason);
  }
}

function mayUseReserve({ definition, namespace, formerBytes }: StoreQuotaRequest, added: number): boolean {
  if (formerBytes !== undefined) return added <= littleBytes;
  return systemNamespaces.has(namespace) || (definition.group === "" && definition.plural === "nodes");
}

const mebibytes = (bytes: number): number => Math.round(bytes / 2 ** 20);
