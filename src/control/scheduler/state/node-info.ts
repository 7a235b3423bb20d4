/** A node, its pods, and the sums of their requests. */
import type { Node } from "#api/types/core.v1.ts";
import type { HostPort, PodInfo } from "./pod-template.ts";
import {
  addResourceAmounts,
  isExtendedResourceName,
  parseResources,
  type PodRequests,
  type Resources,
} from "./resources.ts";

export class NodeInfo {
  readonly name: string;
  /** Assigned by the engine's `Slots`. */
  slot: number | undefined;
  #node: Node | undefined;
  #allocatable: Resources = new Map();
  #imageSizes: ReadonlyMap<string, number> = new Map();
  readonly #pods: PodInfo[] = [];
  readonly #requested = new Map<string, number>();
  readonly #scored = new Map<string, number>();
  #podsWithPorts = 0;
  #claimCount = 0;
  /**
   * Set once a sum of requests has become so large that it lost precision. That can happen because a pod that sets
   * `nodeName` bypasses scheduling, so it can request any amount.
   */
  #isRounded = false;

  constructor(name: string) {
    this.name = name;
  }

  /** Undefined if only the node's pods are known. */
  get node(): Node | undefined {
    return this.#node;
  }
  get labels(): Readonly<Record<string, string>> {
    return this.#node?.metadata.labels ?? {};
  }
  get allocatable(): Resources {
    return this.#allocatable;
  }
  get requested(): Resources {
    return this.#requested;
  }
  /** Returns the sum of `PodRequests.scored`. */
  get scored(): Resources {
    return this.#scored;
  }
  get podCount(): number {
    return this.#pods.length;
  }
  /** Counts the PersistentVolumeClaims of its pods. A claim that several pods use counts several times. */
  get claimCount(): number {
    return this.#claimCount;
  }
  get pods(): readonly PodInfo[] {
    return this.#pods;
  }
  get imageSizes(): ReadonlyMap<string, number> {
    return this.#imageSizes;
  }
  get extendedResources(): readonly string[] {
    return [...this.#allocatable].flatMap(([name, amount]) =>
      isExtendedResourceName(name) && amount > 0 ? [name] : [],
    );
  }
  get isEmpty(): boolean {
    return this.#node === undefined && this.#pods.length === 0;
  }

  setNode(node: Node | undefined): void {
    this.#node = node;
    this.#allocatable = parseResources(node?.status?.allocatable);
    const images = node?.status?.images ?? [];
    this.#imageSizes = new Map(
      images.flatMap((each) => (each.names ?? []).map((name) => [name, Number(each.sizeBytes ?? 0)])),
    );
  }

  addPod(info: PodInfo): void {
    this.#pods.push(info);
    this.#count(info, 1);
  }

  removePod(info: PodInfo): void {
    // The order of pods does not matter, so the last one fills the gap.
    const last = this.#pods.pop()!;
    if (last !== info) this.#pods[this.#pods.indexOf(info)] = last;
    this.#count(info, -1);
    if (this.#isRounded) this.#sumAgain();
  }

  hasConflict(wanted: HostPort): boolean {
    return this.#podsWithPorts > 0 && isPortTaken(wanted, this.#pods);
  }

  #count({ template, claims }: PodInfo, sign: 1 | -1): void {
    this.#claimCount += sign * claims.length;
    this.#sum(template, sign);
    if (template.hostPorts.length > 0) this.#podsWithPorts += sign;
  }

  #sum({ requests, scored }: PodRequests, sign: 1 | -1): void {
    if (!addResourceAmounts(this.#requested, requests, sign)) this.#isRounded = true;
    if (!addResourceAmounts(this.#scored, scored, sign)) this.#isRounded = true;
  }

  #sumAgain(): void {
    for (const sums of [this.#requested, this.#scored]) for (const name of sums.keys()) sums.set(name, 0);
    this.#isRounded = false;
    for (const { template } of this.#pods) this.#sum(template, 1);
  }
}

export function isPortTaken(wanted: HostPort, pods: Iterable<PodInfo>): boolean {
  for (const { template } of pods) if (template.hostPorts.some((each) => isSamePort(each, wanted))) return true;
  return false;
}

function isSamePort(a: HostPort, b: HostPort): boolean {
  if (a.port !== b.port || a.protocol !== b.protocol) return false;
  return a.hostIP === "" || b.hostIP === "" || a.hostIP === b.hostIP;
}
