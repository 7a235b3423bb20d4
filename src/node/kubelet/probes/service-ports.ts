/**
 * Finds the ports to which Services send connections that a ready pod refuses
 * (docs/internals/diagnostics.md#recorded-causes). A pod whose ports are all open is not checked again until its
 * containers or target ports change, so a healthy node runs no timer.
 */
import { isConditionTrue, selectorFromLabels, selectorMatches } from "#api/index.ts";
import { formatClosedPorts, tcpTargetPortsOf } from "#api/kubun/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import { type Cancel, errorMessage, joinHostPort, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";

export interface ServicePortMonitorOptions {
  readonly world: World;
  readonly host: Pick<KubeletHost, "listeners" | "connectTcp">;
  readonly pods: () => readonly Pod[];
  readonly services: () => Iterable<Service>;
  readonly onChange: (podUid: string) => void;
}

interface Result {
  /** Identifies the containers and ports that were checked. */
  readonly subject: string;
  /** Undefined if no port is closed. */
  readonly message: string | undefined;
}

/** A closed port is checked often at first, because its program may still be starting. */
const rounds = { quick: 12, quickMs: 5_000, slowMs: 20_000 } as const;
const portsMax = 16;
const connectTimeoutMs = 250;

export class ServicePortMonitor {
  readonly #options: ServicePortMonitorOptions;
  /** Keyed by pod UID. */
  readonly #results = new Map<string, Result>();
  /** Set while a round is scheduled or running. */
  #cancel: Cancel | undefined;
  #roundsSinceChange = 0;
  #isStopped = false;

  constructor(options: ServicePortMonitorOptions) {
    this.#options = options;
  }

  /** Returns the message of the pod's `closedPortsCondition`, or undefined if it must not have that condition. */
  messageOf(podUid: string): string | undefined {
    return this.#results.get(podUid)?.message;
  }

  /** Call this when a pod or a Service has changed. */
  changed(): void {
    this.#roundsSinceChange = 0;
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #schedule(): void {
    const { world, host } = this.#options;
    if (this.#isStopped || host.listeners === undefined) return;
    const delayMs = this.#roundsSinceChange < rounds.quick ? rounds.quickMs : rounds.slowMs;
    this.#cancel ??= world.clock.after(delayMs, () => void this.#runRound());
  }

  async #runRound(): Promise<void> {
    const { world } = this.#options;
    const pods = new Map(this.#options.pods().map((pod) => [pod.metadata.uid, pod]));
    const services = Map.groupBy(this.#options.services(), ({ metadata }) => metadata.namespace);
    this.#roundsSinceChange++;

    for (const uid of this.#results.keys()) if (!pods.has(uid)) this.#results.delete(uid);
    for (const [uid, pod] of pods) {
      await this.#check(uid, pod, services.get(pod.metadata.namespace) ?? []).catch((error: unknown) =>
        world.log.warn("failed to check a pod's ports", { pod: pod.metadata.name, error }),
      );
    }

    this.#cancel = undefined;
    const hasChangedMeanwhile = this.#roundsSinceChange === 0;
    if (hasChangedMeanwhile || this.#results.values().some(({ message }) => message)) this.#schedule();
  }

  async #check(uid: string, pod: Pod, services: readonly Service[]): Promise<void> {
    const ports = servedPortsOf(pod, services);
    const subject = JSON.stringify([ports, runningContainerIdsOf(pod)]);
    const previous = this.#results.get(uid);
    if (previous?.subject === subject && previous.message === undefined) return;

    const message = await this.#describeClosedPorts(uid, pod, ports);
    this.#results.set(uid, { subject, message });
    if (message !== previous?.message) this.#options.onChange(uid);
  }

  async #describeClosedPorts(uid: string, pod: Pod, ports: readonly number[]): Promise<string | undefined> {
    const [containerId] = runningContainerIdsOf(pod);
    const podIp = pod.status?.podIP;
    if (ports.length === 0 || !containerId || !podIp) return undefined;
    const listeners = await this.#options.host.listeners?.(uid, containerId);
    if (listeners === undefined) return undefined;

    // Never connect to a listener, which would see a stray client. Other ports may be redirected inside the pod.
    const reachable = listeners.filter(({ address }) => ["0.0.0.0", "::", podIp, `::ffff:${podIp}`].includes(address));
    const suspects = ports.filter((port) => !reachable.some((each) => each.port === port));
    const refusals = await Promise.all(suspects.map((port) => this.#isRefused(podIp, port)));
    const closed = suspects.filter((_, index) => refusals[index]);
    if (closed.length === 0) return undefined;

    const addresses = new Set(listeners.map(({ address, port }) => joinHostPort(address, port)));
    return formatClosedPorts(closed, [...addresses].sort().slice(0, portsMax));
  }

  #isRefused(host: string, port: number): Promise<boolean> {
    return this.#options.host.connectTcp({ host, port, timeoutMs: connectTimeoutMs }).then(
      () => false,
      (error: unknown) => errorMessage(error).endsWith("connection refused"),
    );
  }
}

/** Skips `hostNetwork` pods, whose status must not reveal the node's sockets. */
function servedPortsOf(pod: Pod, services: readonly Service[]): readonly number[] {
  const { metadata, spec, status } = pod;
  if (spec?.hostNetwork || metadata.deletionTimestamp || !isConditionTrue(status?.conditions, "Ready")) return [];

  const ports = services.flatMap((service) => {
    const selector = selectorFromLabels(service.spec?.selector);
    return selector.length > 0 && selectorMatches(selector, metadata.labels) ? tcpTargetPortsOf(service, pod) : [];
  });
  return [...new Set(ports)].slice(0, portsMax);
}

const runningContainerIdsOf = ({ status }: Pod): readonly string[] =>
  (status?.containerStatuses ?? []).flatMap(
    ({ state, containerID }) => (state?.running && containerID?.split("//")[1]) || [],
  );
