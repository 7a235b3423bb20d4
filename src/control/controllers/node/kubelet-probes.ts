/**
 * Probes the kubelet port of nodes with late heartbeats to find out whether their hosts are up. Each round probes all
 * late nodes.
 */
import { kubeletEndpointOf } from "#api/index.ts";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { sleep, type World } from "#lib/base/index.ts";
import type { PerKeyState, NodeProbeResult, ProbeNodes, ProbeTarget, Watch } from "../controller.ts";
import { lateHeartbeatThresholdMs } from "./health.ts";
import type { HeartbeatAge } from "./heartbeats.ts";
import { probedHeartbeatAgeMsMax, type UnresponsiveNode } from "./node-loss.ts";

/** Interval between rounds. A round does not wait for the previous one to finish. */
const periodMs = 1_000;

interface Probed {
  readonly target: ProbeTarget;
  /** When the last heartbeat was seen. */
  readonly silentSinceMs: number;
  answer: NodeProbeResult | undefined;
  /** When a server last got a response. Initially the time of the last heartbeat. */
  answeredMs: number;
}

export class KubeletProbes implements PerKeyState {
  readonly #world: Pick<World, "clock" | "log">;
  readonly #probeNodes: ProbeNodes | undefined;
  /** Nodes with a late heartbeat, by name. */
  readonly #late = new Map<string, Probed>();
  /** Names of the nodes whose heartbeats arrive on time. */
  readonly #punctual = new Set<string>();
  #enqueue: ((key: string) => void) | undefined;
  #isRunning = false;

  constructor(world: Pick<World, "clock" | "log">, probeNodes: ProbeNodes | undefined) {
    this.#world = world;
    this.#probeNodes = probeNodes;
  }

  /**
   * Call this with each silence measurement. The node is probed from the time its heartbeat is late until the next one
   * arrives.
   */
  observe(node: Node, silence: HeartbeatAge): UnresponsiveNode {
    const name = node.metadata.name;
    const isLate = silence.silentForMs >= lateHeartbeatThresholdMs(silence.graceMs);
    if (!isLate && silence.hasHeartbeat) this.#punctual.add(name);
    else this.#punctual.delete(name);
    const target = this.#probeNodes && targetOf(node);
    if (!target) return silence;
    if (!isLate) {
      this.#late.delete(name);
      return { ...silence, probe: { answer: undefined, unansweredForMs: 0 } };
    }
    const nowMs = this.#world.clock.monotonicMs();
    let probed = this.#late.get(name);
    if (!probed) {
      const silentSinceMs = nowMs - silence.silentForMs;
      probed = { target, silentSinceMs, answer: undefined, answeredMs: silentSinceMs };
      this.#late.set(name, probed);
      void this.#run();
    }
    return { ...silence, probe: { answer: probed.answer, unansweredForMs: nowMs - probed.answeredMs } };
  }

  isSuspect(name: string): boolean {
    return this.#late.has(name) && !this.isAnswering(name);
  }

  isAnswering(name: string): boolean {
    const answer = this.#late.get(name)?.answer;
    return answer === "accepted" || answer === "refused" || this.#punctual.has(name);
  }

  forget(name: string): void {
    this.#punctual.delete(name);
    this.#late.delete(name);
  }

  /** Enqueues the probed nodes after each round. Stopping the watch stops the probes. */
  watch(): Watch {
    return {
      synced: Promise.resolve(),
      start: (enqueue) => {
        this.#enqueue = enqueue;
        return () => {
          this.#enqueue = undefined;
        };
      },
    };
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { clock } = this.#world;
    for (let round = this.#due(); round.length > 0; round = this.#due()) {
      void this.#probe(round);
      await sleep(clock, periodMs);
    }
    this.#isRunning = false;
  }

  #due(): readonly Probed[] {
    if (!this.#enqueue) return [];
    const nowMs = this.#world.clock.monotonicMs();
    return [...this.#late.values()].filter(({ silentSinceMs }) => nowMs - silentSinceMs < probedHeartbeatAgeMsMax);
  }

  async #probe(round: readonly Probed[]): Promise<void> {
    const { clock, log } = this.#world;
    const startedMs = clock.monotonicMs();
    const probed = new Map(round.map((each) => [each.target.name, each]));
    try {
      await this.#probeNodes!(
        [...probed.values()].map(({ target }) => target),
        (name, answer) => {
          const each = probed.get(name)!;
          // Rounds overlap, so a later round may already have received a response.
          if (answer === "none" && each.answeredMs > startedMs) return;
          each.answer = answer;
          if (answer !== "none") each.answeredMs = clock.monotonicMs();
        },
      );
    } catch (error) {
      log.debug("failed to probe unresponsive nodes", { error });
    }
    for (const { target } of round) this.#enqueue?.(target.name);
  }
}

function targetOf(node: Node): ProbeTarget | undefined {
  const kubelet = kubeletEndpointOf(node);
  if (kubelet === undefined) return undefined;
  const { nodeName: name, address, port } = kubelet;
  const target = { name, address, port };
  const paths = serverNetworkPathsOf(node);
  if (paths.every(({ reachableAddress }) => reachableAddress === address)) return target;
  return {
    ...target,
    reachableAddress: paths.flatMap(({ server, reachableAddress }) =>
      reachableAddress ? [[server, reachableAddress] as const] : [],
    ),
  };
}
