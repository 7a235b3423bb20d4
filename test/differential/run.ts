/**
 * Runs a scenario in its own namespace of one cluster, and acts as its kubelet. In names and objects, `$NS` stands for
 * the namespace, and `$UID(Kind/name)` for an object's UID.
 */
import { apiVersionOf, collectionPath } from "#api/client/index.ts";
import { formatTime, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { targetNodeOf } from "#control/controllers/daemonset/daemon-pod.ts";
import { isPodActive, isPodTerminal } from "#control/controllers/shared/pods.ts";
import { type Cluster, type Kind, kinds } from "./cluster.ts";
import { node, podSpec } from "./objects.ts";
import { imageOf, ObjectStateObserver } from "./observer.ts";
import type { TraceStep, Trace } from "./trace.ts";

export type Scenario = (run: ScenarioRun) => Promise<void>;

interface RunOptions {
  readonly beforeStep?: () => Promise<void>;
  /** A step ends when nothing has changed for this long. Upstream's Job controller batches changes for a second. */
  readonly quietMs?: number;
}

interface PodReport {
  readonly ready?: boolean;
  /** Ends the pod. */
  readonly exitCode?: number;
  readonly restartCount?: number;
}

type Manifest = Partial<KubeObject> & Readonly<Record<string, unknown>>;
type PodFilter = (pod: Pod) => boolean;

const isPending: PodFilter = (pod) => isPodActive(pod) && pod.status?.phase === "Pending";
const isInGracePeriod: PodFilter = ({ metadata }) => Boolean(metadata.deletionGracePeriodSeconds);

const sliceMs = 250;
const settleMsMax = 60_000;
let runs = 0;

export async function runScenario(cluster: Cluster, scenario: Scenario, options: RunOptions = {}): Promise<Trace> {
  const namespace = `case${++runs}x`;
  using observer = new ObjectStateObserver(cluster.informers, namespace);
  const run = new ScenarioRun({ cluster, namespace, observer, ...options });
  await run.setUp();
  await scenario(run);
  return run.trace;
}

interface RunContext extends RunOptions {
  readonly cluster: Cluster;
  readonly namespace: string;
  readonly observer: ObjectStateObserver;
}

export class ScenarioRun {
  readonly trace: TraceStep[] = [];
  readonly startMs: number;
  readonly #context: RunContext;
  #addresses = 0;

  constructor(context: RunContext) {
    this.#context = context;
    this.startMs = context.cluster.nowMs();
  }

  async setUp(): Promise<void> {
    await this.#create("Namespace", "$NS", {});
    await this.#create("Node", "$NS-n0", node(0));
  }

  pods(filter: PodFilter): Pod[] {
    return this.#context.observer.pods(filter);
  }

  create(kind: Kind, name: string, manifest: Manifest = {}): Promise<void> {
    return this.#step(`create ${kind} ${name} ${summary(manifest)}`, () => this.#create(kind, name, manifest));
  }

  patch(kind: Kind, name: string, patch: object): Promise<void> {
    return this.#step(`patch ${kind} ${name} ${summary(patch)}`, () => this.#send("PATCH", kind, name, patch));
  }

  /** Patches the spec of the object named `w`. */
  edit(kind: Kind, spec: object): Promise<void> {
    return this.patch(kind, "w", { spec });
  }

  /** Pods with the image `bad` never become ready. */
  setImage(kind: Kind, image: string): Promise<void> {
    return this.#step(`set image ${image}`, () =>
      this.#send("PATCH", kind, "w", { spec: { template: { spec: podSpec(image) } } }),
    );
  }

  delete(kind: Kind, name: string, propagationPolicy = "Background"): Promise<void> {
    return this.#step(`delete ${kind} ${name} ${propagationPolicy}`, () =>
      this.#send("DELETE", kind, name, { propagationPolicy }),
    );
  }

  addNodes(...numbers: number[]): Promise<void> {
    return this.#step(`add nodes ${numbers.join()}`, async () => {
      for (const number of numbers) await this.#create("Node", `$NS-n${number}`, node(number));
    });
  }

  wait(seconds: number): Promise<void> {
    return this.#step(`wait ${seconds} s`, () => this.#context.cluster.idle(seconds * 1_000));
  }

  /** Writes the status of an active pod. Here and below, `index` wraps around. */
  report(index: number, report: PodReport): Promise<void> {
    return this.#onPod(`report ${summary(report)} for`, index, isPodActive, (pod) => this.#report(pod, report));
  }

  patchPod(index: number, patch: object, filter = isPodActive): Promise<void> {
    return this.#onPod(`patch ${summary(patch)} on`, index, filter, ({ metadata }) =>
      this.#send("PATCH", "Pod", metadata.name, patch),
    );
  }

  deletePod(index: number, filter = isPodActive): Promise<void> {
    return this.#onPod("delete", index, filter, ({ metadata }) => this.#send("DELETE", "Pod", metadata.name, {}));
  }

  evict(index: number, filter = isPodActive): Promise<void> {
    return this.#onPod("evict", index, filter, ({ metadata: { name } }) =>
      this.#send("POST", "Pod", `${name}/eviction`, { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } }),
    );
  }

  readonly start = (): Promise<void> =>
    this.#onEachPod("start pending pods", isPending, (pod) => this.#report(pod, { ready: imageOf(pod) !== "bad" }));

  readonly reap = (): Promise<void> =>
    this.#onEachPod("remove terminating pods", isInGracePeriod, async (pod) => {
      const { name = "", uid, finalizers } = pod.metadata;
      if (!isPodTerminal(pod) && finalizers?.length) await this.#report(pod, { exitCode: 143 });
      return this.#send("DELETE", "Pod", name, { gracePeriodSeconds: 0, preconditions: { uid } });
    });

  /** Acts as the kubelet until no pod is pending or terminating. */
  async converge(): Promise<void> {
    for (let round = 0; round < 20; round++) {
      await this.reap();
      await this.start();
    }
  }

  async #onPod(verb: string, index: number, filter: PodFilter, act: (pod: Pod) => Promise<Response>): Promise<void> {
    const pods = this.pods(filter);
    if (pods.length > 0) await this.#step(`${verb} pod ${index % pods.length}`, () => act(pods[index % pods.length]!));
  }

  async #onEachPod(label: string, filter: PodFilter, act: (pod: Pod) => Promise<Response>): Promise<void> {
    const pods = this.pods(filter);
    if (pods.length === 0) return;
    await this.#step(label, async () => {
      for (const pod of pods) await act(pod);
    });
  }

  async #step(label: string, act: () => Promise<Response | void>): Promise<void> {
    const { cluster, observer, beforeStep, quietMs = 1_500 } = this.#context;
    await beforeStep?.();
    const response = await act();
    for (let elapsedMs = 0, untilMs = quietMs; elapsedMs < untilMs; elapsedMs += sliceMs) {
      if (elapsedMs > settleMsMax) throw new Error(`the objects keep changing after: ${label}`);
      const { changes } = observer;
      await cluster.idle(sliceMs);
      if (observer.changes > changes) untilMs = elapsedMs + sliceMs + quietMs;
    }
    this.trace.push({ action: response ? `${label} → ${response.status}` : label, state: observer.state() });
  }

  /** Binds the pod first, if necessary. */
  async #report(pod: Pod, { ready = false, exitCode, restartCount = 0 }: PodReport): Promise<Response> {
    const { name } = pod.metadata;
    if (!pod.spec?.nodeName) {
      const target = { kind: "Node", name: targetNodeOf(pod) ?? "$NS-n0" };
      await this.#send("POST", "Pod", `${name}/binding`, {
        apiVersion: "v1",
        kind: "Binding",
        metadata: { name },
        target,
      });
    }
    // An hour ago, so that no scenario has to wait for a backoff.
    const at = formatTime(this.startMs - 3_600_000 + this.trace.length * 1_000);
    const ip = pod.status?.podIP ?? `10.42.0.${++this.#addresses}`;
    const state =
      exitCode === undefined ? { running: { startedAt: at } } : { terminated: { exitCode, finishedAt: at } };
    const others = pod.status?.conditions?.filter(({ type }) => type !== "Ready") ?? [];
    const status = {
      phase: exitCode === undefined ? "Running" : exitCode === 0 ? "Succeeded" : "Failed",
      podIP: ip,
      podIPs: [{ ip }],
      conditions: [{ type: "Ready", status: ready ? "True" : "False", lastTransitionTime: at }, ...others],
      containerStatuses: [{ name: "c", image: imageOf(pod), imageID: "", ready, restartCount, state }],
    };
    return this.#send("PATCH", "Pod", `${name}/status`, { status });
  }

  #create(kind: Kind, name: string, manifest: Manifest): Promise<Response> {
    return this.#send("POST", kind, "", {
      apiVersion: apiVersionOf(kinds[kind]),
      kind,
      ...manifest,
      metadata: { name, ...manifest.metadata },
    });
  }

  async #send(method: string, kind: Kind, name: string, body?: object): Promise<Response> {
    const { cluster, namespace } = this.#context;
    const collection = collectionPath(kinds[kind], kinds[kind].namespaced ? namespace : undefined);
    const url = await this.#expand(`https://api.test${collection}${name && `/${name}`}`);
    const headers = { "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json" };
    return cluster.transport(
      new Request(url, { method, headers, body: body && (await this.#expand(JSON.stringify(body))) }),
    );
  }

  async #expand(text: string): Promise<string> {
    let expanded = text;
    for (const [reference, kind, name] of text.matchAll(/\$UID\((\w+)\/(.+?)\)/g)) {
      const { metadata } = (await (await this.#send("GET", kind as Kind, name!)).json()) as KubeObject;
      expanded = expanded.replace(reference, metadata.uid!);
    }
    return expanded.replaceAll("$NS", this.#context.namespace);
  }
}

function summary(value: object): string {
  const isBoring = (key: string) => /^(selector|template|jobTemplate|volumeClaimTemplates|lastScheduleTime)$/.test(key);
  return JSON.stringify(value, (key, each: unknown) => (isBoring(key) && each ? undefined : each)).replaceAll('"', "");
}
