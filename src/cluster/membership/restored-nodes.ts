/**
 * Leader task that applies a restore's decisions about the old cluster's nodes. It deletes the Node objects of excluded
 * nodes, annotates the remaining Nodes until they reconnect, and sends workers the new server addresses.
 */
import pLimit from "p-limit";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import { awaitingReconnectAnnotation, type ReconnectRole } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { backoffMs, type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import {
  decodeRecord,
  encodeRecord,
  readNodeRecord,
  readNodeRecords,
  type RestoredNode,
  restoredNodeKey,
  restoredNodePrefix,
  restoredNodePrefixEnd,
  restoredNodeSchema,
  serverAddresses,
} from "#store/cluster/index.ts";
import { type LeaderKey, type Storage, txnAsLeader } from "#store/mvcc/index.ts";
import { deleteNodeAndPods } from "./drain.ts";
import { findNode } from "./pod-cidr.ts";

export interface RestoredNodesOptions {
  readonly world: Pick<World, "clock" | "log" | "random">;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
  /** The client acts as an administrator. */
  readonly client: Client;
  /** This server's name. */
  readonly nodeName: string;
}

const periodMs = 1_000;
const offerBackoff = { initialMs: periodMs, maxMs: 15_000 };
const offersAtOnce = 32;

const { nodes, leases, persistentVolumes, persistentVolumeClaims } = resourceReferences;

export class RestoredNodes {
  readonly #options: RestoredNodesOptions;
  /** When each worker is next offered the server list, by name. `dueMs` is infinite while an offer is in flight. */
  readonly #offers = new Map<string, { dueMs: number; retries: number }>();
  readonly #turns = pLimit(offersAtOnce);
  readonly #stopped = new AbortController();
  #cancel: Cancel | undefined;
  /** Why the last round was incomplete. */
  problem: ComponentProblem | undefined;

  constructor(options: RestoredNodesOptions) {
    this.#options = options;
  }

  /** Waits for the first round, so that the Nodes are annotated or deleted before the controllers start. */
  async start(): Promise<void> {
    if (await this.#round()) return;
    this.#cancel = repeat(this.#options.world.clock, periodMs, async () => {
      if (await this.#round()) this.stop();
    });
  }

  stop(): void {
    this.#cancel?.();
    this.#stopped.abort();
  }

  /** Returns true if nothing is left to do, which is final because only a restore writes new records. */
  async #round(): Promise<boolean> {
    const problems: string[] = [];
    const range = { key: restoredNodePrefix, rangeEnd: restoredNodePrefixEnd, serializable: true };
    const found = await this.#options.storage
      .range(range)
      .catch((error: unknown) => void problems.push(errorMessage(error)));
    for (const restored of found?.kvs.map((kv) => decodeRecord(restoredNodeSchema, kv)) ?? []) {
      await this.#reconcile(restored).catch((error: unknown) => {
        problems.push(`failed to update the Node ${restored.name} after the restore: ${errorMessage(error)}`);
      });
    }
    this.problem = problems.length === 0 ? undefined : { code: "RestoreIncomplete", detail: problems[0] };
    return found?.kvs.length === 0;
  }

  async #reconcile(restored: RestoredNode): Promise<void> {
    const { world, storage, client, nodeName } = this.#options;
    const { name, role, state } = restored;
    const node = await findNode(client, name);
    // An excluded node has a record only if it has rejoined since.
    if (state === "excluded" && (await readNodeRecord(storage, name)) === undefined) {
      await keepVolumesOf(client, node);
      await deleteNodeAndPods(client, name);
      world.log.info("deleted a node excluded by the restore, and its pods", { node: name });
    } else if (node !== undefined) {
      const isBack = name === nodeName || (await this.#hasHeartbeat(restored));
      await mark(client, node, isBack ? undefined : state === "taken" ? state : role);
      if (!isBack) return state === "awaited" && role === "worker" ? this.#offerWhenDue(restored) : undefined;
    }
    this.#offers.delete(name);
    await this.#write({ type: "delete", key: restoredNodeKey(name) });
  }

  async #hasHeartbeat({ name, revision }: RestoredNode): Promise<boolean> {
    try {
      const { metadata } = await this.#options.client.get(leases, { name, namespace: "kube-node-lease" });
      return Number(metadata.resourceVersion) > revision;
    } catch (error) {
      if (isReason(error, "NotFound")) return false;
      throw error;
    }
  }

  /** Runs in the background, because a dead machine never responds. */
  #offerWhenDue(restored: RestoredNode): void {
    const { clock, log, random } = this.#options.world;
    const next = this.#offers.get(restored.name) ?? { dueMs: 0, retries: 0 };
    if (next.dueMs > clock.monotonicMs()) return;
    this.#offers.set(restored.name, next);
    next.dueMs = Number.POSITIVE_INFINITY;
    void this.#turns(() => this.#offer(restored))
      .catch((error: unknown) =>
        log.debug("failed to send the new servers to a worker", { node: restored.name, error }),
      )
      .finally(() => {
        next.dueMs = clock.monotonicMs() + backoffMs(offerBackoff, next.retries++, random);
      });
  }

  async #offer(restored: RestoredNode): Promise<void> {
    const { world, storage, client } = this.#options;
    const { name } = restored;
    const records = await readNodeRecords(storage, true);
    const worker = records.find((each) => each.name === name);
    if (worker === undefined) return;
    const list = JSON.stringify(serverAddresses(records, worker));
    const caller = { world, client, signal: this.#stopped.signal };
    if ((await callKubelet(caller, name, kubeletRoutes.offerServers, { list })) !== "taken") return;
    // Stop offering this cluster's servers to the worker. A later offer could arrive while the original cluster's
    // servers are restarting, and the worker would then switch to this cluster.
    world.log.warn("worker is staying with the original cluster, which is still running", { node: name });
    const taken: RestoredNode = { ...restored, state: "taken" };
    await this.#write({ type: "put", key: restoredNodeKey(name), value: encodeRecord(taken) });
  }

  async #write(operation: Parameters<Storage["txn"]>[0]["success"][number]): Promise<void> {
    const { storage, leaderKey } = this.#options;
    await txnAsLeader(storage, { compare: [], success: [operation], failure: [] }, leaderKey);
  }
}

async function mark(client: Client, { metadata }: Node, as: ReconnectRole | undefined): Promise<void> {
  if (metadata.annotations?.[awaitingReconnectAnnotation] === as) return;
  const patch = { metadata: { annotations: { [awaitingReconnectAnnotation]: as ?? null } } };
  await client.patch(nodes, { name: metadata.name }, patch, { type: "merge" });
}

/**
 * Removes owner references to the Node. Some provisioners set them on volumes, which would then be garbage collected
 * with the Node.
 */
async function keepVolumesOf(client: Client, node: Node | undefined): Promise<void> {
  if (node === undefined) return;
  for (const resource of [persistentVolumes, persistentVolumeClaims] as (typeof persistentVolumes)[]) {
    for (const { metadata } of (await client.list(resource)).items) {
      const { name = "", namespace, resourceVersion, ownerReferences: owners = [] } = metadata;
      const ownerReferences = owners.filter(({ uid }) => uid !== node.metadata.uid);
      if (ownerReferences.length === owners.length) continue;
      await client.patch(
        resource,
        { name, namespace },
        { metadata: { resourceVersion, ownerReferences } },
        { type: "merge" },
      );
    }
  }
}
