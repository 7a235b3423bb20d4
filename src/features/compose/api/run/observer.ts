/** Polls a project's state on behalf of all services that are waiting for something. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isNodeSilent, isReason } from "#api/index.ts";
import type { Event, Pod, Service } from "#api/types/core.v1.ts";
import type { ReleaseContext } from "#features/releases/api/index.ts";
import { type Clock, sleep, untilAborted } from "#lib/base/index.ts";
import type { Workload } from "../convert/workload.ts";
import { composeLabels, projectSelector, composeServiceOf } from "../names.ts";
import { type ContainerState, containerStateOf } from "./container-state.ts";

/** A project in a cluster, with the client and callbacks needed to operate on it. */
export interface ProjectHandle extends Pick<ReleaseContext, "awaitChange"> {
  readonly client: Client;
  readonly clock: Pick<Clock, "after" | "now">;
  readonly project: string;
  readonly namespace: string;
  readonly signal: AbortSignal;
  /** Reports a step, such as `web` and `Started`. */
  readonly report: (subject: string, text: string) => void;
  readonly warn: (text: string) => void;
  /** Returns the cause and remedy of each problem of a failed service's pods. */
  readonly diagnose?: (pods: readonly Pod[], nowMs: number) => readonly string[];
}

export interface ProjectSnapshot {
  readonly nowMs: number;
  readonly workloads: readonly Workload[];
  /** Oldest first. */
  readonly pods: readonly Pod[];
  readonly services: readonly Service[];
  readonly warnings: readonly Event[];
  /** The nodes that do not respond. Empty if the user may not list nodes. */
  readonly silentNodes: readonly string[];
}

/** Lists the nodes too, unless `knownSilentNodes` is given. */
export async function takeProjectSnapshot(
  handle: ProjectHandle,
  knownSilentNodes?: readonly string[],
): Promise<ProjectSnapshot> {
  const { client, clock, project, namespace } = handle;
  const selection = { namespace, labelSelector: projectSelector(project) };
  const [silentNodes, pods, services, events, ...workloads] = await Promise.all([
    knownSilentNodes ?? findSilentNodes(client),
    client.list(resourceReferences.pods, selection),
    client.list(resourceReferences.services, selection),
    client.list(resourceReferences.events, { namespace, fieldSelector: "type=Warning" }),
    client.list(resourceReferences.deployments, selection),
    client.list(resourceReferences.jobs, selection),
    client.list(resourceReferences.cronJobs, selection),
    client.list(resourceReferences.daemonSets, selection),
  ]);
  const ageOf = ({ metadata }: Pod) => `${metadata.creationTimestamp} ${metadata.name}`;
  return {
    nowMs: clock.now(),
    workloads: workloads.flatMap(({ items }): readonly Workload[] => items),
    pods: pods.items.toSorted((a, b) => (ageOf(a) < ageOf(b) ? -1 : 1)),
    services: services.items,
    warnings: events.items,
    silentNodes,
  };
}

async function findSilentNodes(client: Client): Promise<readonly string[]> {
  const { items } = await client.list(resourceReferences.nodes).catch(emptyIfDenied);
  return items.filter(isNodeSilent).map(({ metadata }) => metadata.name);
}

/** Handles the error of a list that the user may not read, or that the cluster does not serve. */
export function emptyIfDenied(error: unknown): { items: never[] } {
  if (isReason(error, "Forbidden", "NotFound")) return { items: [] };
  throw error;
}

export const podContainerState = ({ warnings, nowMs, silentNodes }: ProjectSnapshot, pod: Pod): ContainerState =>
  containerStateOf(pod, warnings, nowMs, silentNodes);

export const isOneOff = ({ metadata }: Pod): boolean => metadata.labels?.[composeLabels.oneOff] !== undefined;

/** Excludes pods from `agent compose run`. */
export const servicePodsOf = ({ pods }: Pick<ProjectSnapshot, "pods">, service: string): readonly Pod[] =>
  pods.filter((pod) => composeServiceOf(pod) === service && !isOneOff(pod));

/** Nodes are large objects that rarely change, so they are polled less often. */
const nodesAgeMsMax = 2000;

export class ProjectObserver {
  /** Undefined until the first poll. */
  latest: ProjectSnapshot | undefined;
  readonly #handle: ProjectHandle;
  #next: Promise<ProjectSnapshot> | undefined;
  #sinceMs: number;
  #hasNewCaller = false;
  #objectCount = 0;
  /** The last snapshot for which the nodes were listed. */
  #withNodes: ProjectSnapshot | undefined;

  constructor(handle: ProjectHandle) {
    this.#handle = handle;
    this.#sinceMs = handle.clock.now();
  }

  /** Polls until `check` returns a value other than undefined. `check` sees only snapshots taken after this call. */
  async until<T>(check: (snapshot: ProjectSnapshot) => T | undefined): Promise<T> {
    this.#sinceMs = this.#handle.clock.now();
    this.#hasNewCaller = true;
    for (;;) {
      const result = check(await untilAborted((this.#next ??= this.#read()), this.#handle.signal));
      if (result !== undefined) return result;
    }
  }

  /** The poll interval grows with the time that the newest caller has waited, and with the cost of a snapshot. */
  async #read(): Promise<ProjectSnapshot> {
    const { clock } = this.#handle;
    await sleep(clock, Math.min(500, 15 + (clock.now() - this.#sinceMs) / 25 + this.#objectCount / 2));
    await this.#handle.awaitChange?.(() => this.#hasNewCaller);
    this.#hasNewCaller = false;
    this.#next = undefined;
    const last = this.#withNodes;
    const silentNodes = last && clock.now() - last.nowMs < nodesAgeMsMax ? last.silentNodes : undefined;
    const snapshot = await takeProjectSnapshot(this.#handle, silentNodes);
    if (silentNodes === undefined) this.#withNodes = snapshot;
    this.#objectCount = snapshot.workloads.length + snapshot.pods.length + snapshot.services.length;
    this.latest = snapshot;
    return snapshot;
  }
}
