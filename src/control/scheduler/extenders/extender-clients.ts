/**
 * Calls HTTP extenders as kube-scheduler does (k8s.io/kube-scheduler/extender/v1). Extenders remove nodes, add to
 * scores, choose among preemptions, and bind pods.
 */
import type { Draft } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { ScoredNode } from "../decision/decision.ts";
import { preemptionOf, type Preemption } from "../preemption/preemption.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface Extender {
  readonly urlPrefix: string;
  readonly filterVerb?: string;
  readonly prioritizeVerb?: string;
  readonly preemptVerb?: string;
  readonly bindVerb?: string;
  readonly weight: number;
  readonly timeoutMs: number;
  /** The extender caches nodes, so requests contain only node names. */
  readonly nodeCacheCapable: boolean;
  /** Pods are scheduled without the extender if it fails. */
  readonly ignorable: boolean;
  /** The extender is called only for pods that request one of these resources. Empty means all pods. */
  readonly managedResources: readonly string[];
}

/** Sends a JSON request and returns the parsed response. Rejects on failure or timeout. */
export type CallExtender = (url: string, body: unknown, timeoutMs: number) => Promise<unknown>;

export interface ExtenderResult {
  /** Undefined if the extenders filtered out every node. */
  readonly nodeName: string | undefined;
  /** Number of filtered nodes, by reason. */
  readonly reasons: ReadonlyMap<string, number>;
}

/** Finds a pod of a node by its UID. */
export type FindVictim = (nodeName: string, uid: string) => PodInfo | undefined;

/** Extender scores range up to 10, and plugin scores up to 100. */
const scoreScale = 10;

export class ExtenderClients {
  readonly #extenders: readonly Extender[];
  readonly #call: CallExtender;

  constructor(extenders: readonly Extender[], call: CallExtender) {
    this.#extenders = extenders;
    this.#call = call;
  }

  isInterestedIn(info: PodInfo): boolean {
    return this.#extendersFor(info).length > 0;
  }

  choosePreemptionsFor(info: PodInfo): boolean {
    return this.#extendersFor(info).some((each) => each.preemptVerb);
  }

  async choose(
    info: PodInfo,
    candidates: readonly ScoredNode[],
    nodeOf: (name: string) => Node | undefined,
  ): Promise<ExtenderResult> {
    const reasons = new Map<string, number>();
    const scores = new Map(candidates.map((each) => [each.nodeName, each.score]));
    for (const extender of this.#extendersFor(info)) {
      const { filterVerb, prioritizeVerb, weight } = extender;
      const send = (verb: string) =>
        this.#send(extender, verb, { Pod: info.pod, ...nodesFor(extender, scores, nodeOf) });
      await unlessIgnorable(extender, async () => {
        if (filterVerb) applyFilter(await send(filterVerb), scores, reasons);
        if (prioritizeVerb && scores.size > 0) applyPriorities(await send(prioritizeVerb), scores, weight);
      });
      if (scores.size === 0) break;
    }
    const highest = Math.max(...scores.values());
    const best = [...scores].find(([, score]) => score === highest);
    return { nodeName: best?.[0], reasons };
  }

  /** Returns the preemptions, with their victims, that remain after calling all extenders. */
  async filterPreemptions(
    info: PodInfo,
    preemptions: readonly Preemption[],
    findVictim: FindVictim,
  ): Promise<readonly Preemption[]> {
    let remaining = preemptions;
    for (const extender of this.#extendersFor(info)) {
      const { preemptVerb } = extender;
      if (!preemptVerb || remaining.length === 0) continue;
      const body = { Pod: info.pod, ...victimsFor(extender, remaining) };
      await unlessIgnorable(extender, async () => {
        remaining = preemptionsIn(await this.#send(extender, preemptVerb, body), findVictim);
      });
    }
    return remaining;
  }

  /** Returns true if an extender bound the pod. */
  async bind(info: PodInfo, nodeName: string): Promise<boolean> {
    const { name, namespace, uid } = info.pod.metadata;
    let isBound = false;
    for (const extender of this.#extendersFor(info)) {
      const { bindVerb } = extender;
      if (!bindVerb || isBound) continue;
      const binding = { PodName: name, PodNamespace: namespace, PodUID: uid, Node: nodeName };
      await unlessIgnorable(extender, async () => {
        throwError(await this.#send(extender, bindVerb, binding));
        isBound = true;
      });
    }
    return isBound;
  }

  #extendersFor({ template }: PodInfo): readonly Extender[] {
    return this.#extenders.filter(({ managedResources }) => {
      return managedResources.length === 0 || managedResources.some((name) => (template.requests.get(name) ?? 0) > 0);
    });
  }

  #send({ urlPrefix, timeoutMs }: Extender, verb: string, body: unknown): Promise<unknown> {
    return this.#call(`${urlPrefix.replace(/\/$/, "")}/${verb}`, body, timeoutMs);
  }
}

async function unlessIgnorable({ ignorable }: Extender, ask: () => Promise<void>): Promise<void> {
  try {
    await ask();
  } catch (error) {
    if (!ignorable) throw error;
  }
}

function nodesFor(
  { nodeCacheCapable }: Extender,
  scores: ReadonlyMap<string, number>,
  nodeOf: (name: string) => Node | undefined,
) {
  const names = [...scores.keys()];
  if (nodeCacheCapable) return { Nodes: null, NodeNames: names };
  const items = names.flatMap((name) => nodeOf(name) ?? []);
  return { Nodes: { kind: "NodeList", apiVersion: "v1", items }, NodeNames: null };
}

function victimsFor({ nodeCacheCapable }: Extender, preemptions: readonly Preemption[]) {
  const byNode = (format: (victim: PodInfo) => Pod | { readonly UID: string }) =>
    Object.fromEntries(
      preemptions.map(({ nodeName, victims, harm }) => {
        return [nodeName, { Pods: victims.map(format), NumPDBViolations: harm[0] }];
      }),
    );
  return nodeCacheCapable
    ? { NodeNameToVictims: null, NodeNameToMetaVictims: byNode(({ uid }) => ({ UID: uid })) }
    : { NodeNameToVictims: byNode(({ pod }) => pod), NodeNameToMetaVictims: null };
}

function preemptionsIn(answer: unknown, findVictim: FindVictim): readonly Preemption[] {
  const nodes = (lowerCased(answer).nodenametometavictims ?? {}) as Readonly<Record<string, unknown>>;
  return Object.entries(nodes).map(([nodeName, each]) => {
    const { pods, numpdbviolations } = lowerCased(each);
    const victims = ((pods ?? []) as readonly unknown[]).map((meta) => {
      const uid = String(lowerCased(meta).uid);
      const victim = findVictim(nodeName, uid);
      if (!victim) throw new Error(`an extender chose pod ${uid} on node ${nodeName} as a victim, but it is not there`);
      return victim;
    });
    if (victims.length === 0) throw new Error(`an extender chose no victims on node ${nodeName}`);
    return preemptionOf(nodeName, victims, Number(numpdbviolations ?? 0));
  });
}

function throwError(answer: unknown): void {
  const { error } = lowerCased(answer);
  if (error) throw new Error(`an extender answered: ${String(error)}`);
}

function applyFilter(answer: unknown, scores: Map<string, number>, reasons: Map<string, number>): void {
  throwError(answer);
  const { nodenames, nodes, failednodes, failedandunresolvablenodes } = lowerCased(answer);
  const items = (lowerCased(nodes).items ?? []) as readonly Draft<Node>[];
  const kept = new Set((nodenames as readonly string[] | undefined) ?? items.map((each) => each.metadata.name));
  const failed = { ...(failednodes as object), ...(failedandunresolvablenodes as object) } as Record<string, string>;
  for (const name of [...scores.keys()]) {
    if (kept.has(name)) continue;
    scores.delete(name);
    const reason = getKey(failed, name) ?? "node(s) were refused by an extender";
    reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
  }
}

function applyPriorities(answer: unknown, scores: Map<string, number>, weight: number): void {
  if (!Array.isArray(answer)) throw new Error("an extender answered with no list of priorities");
  for (const each of answer) {
    const { host, score } = lowerCased(each);
    const known = scores.get(String(host));
    if (known !== undefined) scores.set(String(host), known + Number(score) * weight * scoreScale);
  }
}

/** Go matches JSON field names case-insensitively, so extenders may respond in any case. */
function lowerCased(value: unknown): Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return {};
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key.toLowerCase(), each as unknown]));
}
