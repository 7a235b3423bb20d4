/**
 * A node without containers that talks to the API server as a kubelet and kube-proxy do, over its own TLS connection.
 * It impersonates their users, so authorization, admission and flow control treat it as a node.
 */
import { formatMicroTime, type KubeObject } from "#api/index.ts";
import { graceSecondsAnnotation, heartbeatPath } from "#api/kubun/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { workerGroup } from "#apiserver/index.ts";
import { leaseNamespace, leaseObject, nodeObject, readyCondition } from "#lab/hollow/node.ts";
import { podAddress, runningStatus } from "#lab/hollow/pod.ts";
import { exactBackoffMs } from "#lib/base/index.ts";
import type { Header } from "#lib/http/index.ts";
import { type BenchRequest, type ApiServerConnection, isSuccess, type BenchResponse } from "./connection.ts";
import type { ScaleRunStats } from "./run-stats.ts";

export interface HollowNodeOptions {
  readonly observations: ScaleRunStats;
  /** Whether to send kubun's heartbeat every second, and to renew the Lease less often. */
  readonly hasHeartbeats: boolean;
}

export const hollowNodeLabels = { hollow: "true" };
export const watchesPerNode = 8;

const resources = { cpu: "32", memory: "128Gi", pods: "110" };
const statusPeriodMs = 300_000;
const heartbeatPeriodMs = 1_000;
const heartbeatGraceSeconds = 40;
/** Jitter adds up to 100%, so the maximum backoff is 10 s, as in kubun's reflector. */
const backoff = { initialMs: 800, maxMs: 5_000 };
const leases = `/apis/coordination.k8s.io/v1/namespaces/${leaseNamespace}/leases`;

export class HollowNode {
  readonly #name: string;
  readonly #options: HollowNodeOptions;
  readonly #connection: ApiServerConnection;
  readonly #asKubelet: readonly Header[];
  /** The last known phase of each pod, by UID. */
  readonly #pods = new Map<string, "starting" | "running" | "stopping">();
  #lease: Lease | undefined;

  constructor(name: string, connection: ApiServerConnection, options: HollowNodeOptions) {
    this.#name = name;
    this.#options = options;
    this.#connection = connection;
    this.#asKubelet = [
      ["impersonate-user", `system:node:${name}`],
      ["impersonate-group", "system:nodes"],
    ];
  }

  /** Registers the node. It then runs until the process exits. */
  async start(): Promise<void> {
    const name = this.#name;
    const { hasHeartbeats } = this.#options;
    const body = nodeObject({ name, resources, labels: hollowNodeLabels }, Date.now());
    const { uid = "" } = (await this.#create<Node>("/api/v1/nodes", body)).metadata;
    const periodMs = hasHeartbeats ? 30_000 : 10_000;
    const lease = leaseObject({ name, uid, periodMs, nowMs: Date.now() });
    if (hasHeartbeats) {
      lease.metadata.annotations = { [graceSecondsAnnotation]: String(heartbeatGraceSeconds) };
      await this.#sendHeartbeat();
      void every(heartbeatPeriodMs, () => this.#sendHeartbeat());
    }
    this.#lease = await this.#create<Lease>(leases, lease);
    void every(periodMs, () => this.#renewLease());
    void every(statusPeriodMs, () => this.#reportStatus());
    void this.#follow(`/api/v1/pods?fieldSelector=spec.nodeName%3D${name}&`, {
      onEvent: (type, pod) => this.#onPodEvent(type, pod as Pod),
    });
    const ownNode = `/api/v1/nodes?fieldSelector=metadata.name%3D${name}&`;
    const ofKubelet = [
      ownNode,
      "/api/v1/services?",
      "/apis/storage.k8s.io/v1/csidrivers?",
      "/apis/node.k8s.io/v1/runtimeclasses?",
    ];
    const ofProxy = [ownNode, "/api/v1/services?", "/apis/discovery.k8s.io/v1/endpointslices?"];
    const asProxy: readonly Header[] = [
      ["impersonate-user", "system:kube-proxy"],
      ["impersonate-group", workerGroup(name)],
    ];
    for (const path of ofKubelet) void this.#follow(path, {});
    for (const path of ofProxy) void this.#follow(path, { as: asProxy });
  }

  async readOwnNode(): Promise<void> {
    await this.#send("reads", { method: "GET", path: `/api/v1/nodes/${this.#name}` });
  }

  async #create<T>(path: string, body: object): Promise<T> {
    const reply = await this.#write({ method: "POST", path, body });
    if (!isSuccess(reply)) throw new Error(`POST ${path}: ${reply.status} ${reply.text}`);
    return JSON.parse(reply.text) as T;
  }

  #sendHeartbeat(): Promise<BenchResponse> {
    return this.#send("heartbeats", { method: "POST", path: `${heartbeatPath}?instance=${this.#name}` });
  }

  async #renewLease(): Promise<void> {
    const path = `${leases}/${this.#name}`;
    const { metadata, spec } = this.#lease!;
    const renewTime = formatMicroTime(Date.now());
    const body = { ...this.#lease, metadata: { ...metadata, managedFields: undefined }, spec: { ...spec, renewTime } };
    let reply = await this.#write({ method: "PUT", path, body });
    if (reply.status === 409) reply = await this.#send("reads", { method: "GET", path });
    if (isSuccess(reply)) this.#lease = JSON.parse(reply.text) as Lease;
  }

  #reportStatus(): Promise<BenchResponse> {
    const { lastTransitionTime: _, ...ready } = readyCondition(Date.now());
    const body = { status: { conditions: [ready] } };
    return this.#write({ method: "PATCH", path: `/api/v1/nodes/${this.#name}/status`, body });
  }

  /** Keeps a watch open. Like a reflector, it resumes after the last event, and starts over if that has expired. */
  async #follow(
    path: string,
    how: { as?: readonly Header[]; onEvent?: (type: string, object: KubeObject) => void },
  ): Promise<never> {
    const { observations } = this.#options;
    const { as = this.#asKubelet, onEvent } = how;
    let resourceVersion = "0";
    const onLine = (line: string): void => {
      const { type, object } = JSON.parse(line) as { readonly type: string; readonly object: KubeObject };
      resourceVersion = type === "ERROR" ? "0" : object.metadata.resourceVersion!;
      if (type !== "ERROR" && type !== "BOOKMARK") onEvent?.(type, object);
    };
    for (let failures = 0; ; failures++) {
      let opened = 0;
      const onOpen = (): void => {
        opened = 1;
        failures = 0;
        observations.openWatches++;
      };
      const query = `resourceVersion=${resourceVersion}&watch=true&allowWatchBookmarks=true`;
      await this.#connection.watch({ path: path + query, as }, onOpen, onLine);
      observations.openWatches -= opened;
      await pauseBeforeRetry(failures);
    }
  }

  #onPodEvent(type: string, pod: Pod): void {
    const { uid = "", namespace, name, deletionTimestamp, creationTimestamp } = pod.metadata;
    const { observations } = this.#options;
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    const known = this.#pods.get(uid);
    if (type === "DELETED" || deletionTimestamp) {
      if (known === "running") observations.podStopped();
      if (type === "DELETED") return void this.#pods.delete(uid);
      this.#pods.set(uid, "stopping");
      const body = { gracePeriodSeconds: 0, preconditions: { uid } };
      if (known !== "stopping") void this.#write({ method: "DELETE", path, body });
    } else if (pod.status?.phase === "Running") {
      this.#pods.set(uid, "running");
      if (known !== "running") observations.podStarted(Date.parse(creationTimestamp!));
    } else if (known === undefined) {
      this.#pods.set(uid, "starting");
      const status = runningStatus(pod, Date.now(), { ip: podAddress(observations.nextAddress++), isReady: true });
      void this.#write({ method: "PATCH", path: `${path}/status`, body: { metadata: { uid }, status } });
    }
  }

  /** Retries while the server is unavailable. */
  async #write(call: BenchRequest): Promise<BenchResponse> {
    for (let failures = 0; ; failures++) {
      const reply = await this.#send("writes", call);
      if (!isUnavailable(reply)) return reply;
      // A kubelet retries its Lease at least every seven seconds.
      await pauseBeforeRetry(Math.min(failures, 2));
    }
  }

  async #send(kind: "reads" | "writes" | "heartbeats", call: BenchRequest): Promise<BenchResponse> {
    const startMs = performance.now();
    const reply = await this.#connection.send({ ...call, as: this.#asKubelet });
    const { observations } = this.#options;
    if (isUnavailable(reply)) observations.failed(kind, reply.status);
    else observations.answered(kind, performance.now() - startMs);
    return reply;
  }
}

/** A starting server may return 403 until it has loaded its roles. */
const isUnavailable = ({ status }: BenchResponse): boolean =>
  status === 0 || status === 403 || status === 429 || status >= 500;

const pauseBeforeRetry = (failures: number): Promise<void> =>
  Bun.sleep(exactBackoffMs(backoff, failures) * (1 + Math.random()));

/** Starts at a random point in the period, so that the nodes' work is spread evenly. */
async function every(periodMs: number, work: () => Promise<unknown>): Promise<never> {
  for (await Bun.sleep(Math.random() * periodMs); ;) {
    const startMs = performance.now();
    await work();
    await Bun.sleep(Math.max(0, startMs + periodMs - performance.now()));
  }
}
