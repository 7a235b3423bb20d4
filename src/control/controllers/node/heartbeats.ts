/**
 * How long each node has been silent, by its Lease and by its status. Measured with our own clock: clocks of nodes are
 * not trusted.
 */
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import { resourceReferences, type Client, type Informer } from "#api/client/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { KeyMemory } from "../controller.ts";
import { ifFound } from "../shared/writes.ts";
import { statusHeartbeat } from "./health.ts";

export const nodeLeaseNamespace = "kube-node-lease";
/** Nodes without a Lease have this grace period, as they do upstream. */
const defaultGraceMs = 50_000;

interface Heartbeat {
  readonly lease: string;
  readonly status: string;
  /** `seenMs` says when a change of `lease` or `status` was last seen. */
  readonly seenMs: number;
  readonly isFirst: boolean;
}

export interface Silence {
  readonly silentForMs: number;
  /** After a longer silence the conditions of the node become Unknown. */
  readonly graceMs: number;
  /**
   * `hasHeartbeat` says whether this server has seen a heartbeat arrive. It is false at first, also for nodes that are
   * silent for long.
   */
  readonly hasHeartbeat: boolean;
}

export class Heartbeats implements KeyMemory {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #leases: Informer<Lease>;
  readonly #graceMs: number;
  readonly #last = new Map<string, Heartbeat>();

  constructor(of: {
    readonly client: Client;
    readonly clock: Clock;
    readonly leases: Informer<Lease>;
    readonly graceMs?: number | undefined;
  }) {
    this.#client = of.client;
    this.#clock = of.clock;
    this.#leases = of.leases;
    this.#graceMs = of.graceMs ?? defaultGraceMs;
  }

  silenceOf(node: Node): Silence {
    const name = node.metadata.name!;
    const lease = this.#leases.get(`${nodeLeaseNamespace}/${name}`);
    const nowMs = this.#clock.monotonicMs();
    const next = { lease: lease?.spec?.renewTime ?? "", status: statusHeartbeat(node) };
    let last = this.#last.get(name);
    if (last?.lease !== next.lease || last.status !== next.status) {
      this.#last.set(name, (last = { ...next, seenMs: nowMs, isFirst: last === undefined }));
    }
    const seconds = lease?.spec?.leaseDurationSeconds;
    const graceMs = seconds ? seconds * 1000 : this.#graceMs;
    return { silentForMs: nowMs - last.seenMs, graceMs, hasHeartbeat: !last.isFirst };
  }

  /** Asks the API server, because the informer of the Leases may be behind. */
  async isStillSilent({ metadata: { name = "" } }: Node): Promise<boolean> {
    const resource = resourceReferences.leases;
    const lease = await ifFound(this.#client.get(resource, { name, namespace: nodeLeaseNamespace }));
    return (lease?.spec?.renewTime ?? "") === this.#last.get(name)?.lease;
  }

  forget(name: string): void {
    this.#last.delete(name);
  }
}
