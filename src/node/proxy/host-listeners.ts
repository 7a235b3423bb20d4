/**
 * Lets a host process keep its port even if a load balancer wants that port on the node's address.
 *
 * For inbound packets, a rule checks for a local socket. That check does not work for packets that the node itself
 * sends, such as its DNS queries, so the frontend gets no rules while the process is listening.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { anyAddress, isLoopbackIp } from "#lib/base/index.ts";
import type { Frontend } from "./plan.ts";

export type ListHostListeners = (protocol: "TCP" | "UDP") => readonly HostListener[];

interface HostListener {
  readonly address: string;
  readonly port: number;
  /** Set for a pod's host port, which a Service in the same namespace may shadow. */
  readonly namespace?: string;
}

export class HostListeners {
  readonly #listenersOf: ListHostListeners;
  readonly #listeners = new Map<string, ReturnType<ListHostListeners>>();
  /** Keyed by Service and IP family. */
  readonly #shared = new Map<string, { service: string; all: readonly Frontend[]; kept: readonly Frontend[] }>();

  constructor(listenersOf: ListHostListeners) {
    this.#listenersOf = listenersOf;
  }

  get problems(): readonly ComponentProblem[] {
    const sentences = [...this.#shared.values()].flatMap(({ service, kept }) =>
      kept.map(
        ({ address, port, protocol }) =>
          `the port ${port}/${protocol} of the ${address === "" ? "Service" : "load balancer"} ${service} is not served here, because a process on the node listens on it`,
      ),
    );
    const remedy = "Stop that process, or give the Service another port.";
    return Array.from(new Set(sentences), (detail) => ({ code: "PortUnavailable", detail, remedy }));
  }

  /** Returns the frontends that do not conflict with a host process. */
  admit(service: string, family: string, frontends: readonly Frontend[]): readonly Frontend[] {
    const key = `${service} ${family}`;
    const all = frontends.filter(({ yieldsToHostListeners }) => yieldsToHostListeners);
    const known = this.#shared.get(key)?.all ?? [];
    // Reading the sockets is expensive, so do it only for new frontends, not for endpoint changes.
    if (all.some((each) => !known.some((other) => other.key === each.key))) this.#listeners.clear();
    const kept = all.filter((each) => this.#isKept(service, each));
    if (all.length === 0) this.#shared.delete(key);
    else this.#shared.set(key, { service, all, kept });
    return frontends.filter((each) => !kept.includes(each));
  }

  /** Re-reads the sockets, and returns the Services for which a conflicting process has started or stopped. */
  findChanges(): readonly string[] {
    this.#listeners.clear();
    return [...this.#shared.values()]
      .filter(({ service, all, kept }) => all.some((each) => this.#isKept(service, each) !== kept.includes(each)))
      .map(({ service }) => service);
  }

  #isKept(service: string, { protocol, address, port }: Frontend): boolean {
    if (protocol !== "TCP" && protocol !== "UDP") return false;
    if (!this.#listeners.has(protocol)) this.#listeners.set(protocol, this.#listenersOf(protocol));
    const covering = [address, anyAddress.IPv6, ...(address.includes(":") ? [] : [anyAddress.IPv4])];
    // A yielding node port covers all addresses except loopback.
    const collides = (other: string) => (address === "" ? !isLoopbackIp(other) : covering.includes(other));
    return this.#listeners
      .get(protocol)!
      .some((each) => each.port === port && collides(each.address) && each.namespace !== service.split("/")[0]);
  }
}
