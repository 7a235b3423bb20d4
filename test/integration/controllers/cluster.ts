/**
 * An in-memory control plane: the real API server, controllers and scheduler, each with its production identity. Tests
 * simulate the nodes and kubelets.
 */
import {
  type Client,
  createClient,
  createInformerSet,
  type Informer,
  type InformerSet,
  resourceReferences,
  type Transport,
} from "#api/client/index.ts";
import { type Draft, formatTime, type KubeObject, type Manifest, setCondition } from "#api/index.ts";
import { controllerUser as userOfController } from "#api/kubun/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { controllerSet, type FeatureControllerOptions } from "#cmd/agent/controllers.ts";
import type { ControllerOptions, Controllers } from "#control/controllers/index.ts";
import { type Scheduler, startScheduler } from "#control/scheduler/index.ts";
import type { World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { testCaCertificate } from "../../support/test-ca.ts";
import { startServer, type TestServer } from "../apiserver/harness.ts";

const { pods: podResource, nodes: nodeResource } = resourceReferences;

export const testRootCa = testCaCertificate;

export interface TestCluster extends AsyncDisposable {
  /** Acts as the administrator. */
  readonly client: Client;
  /** For requests without the client. */
  readonly api: TestServer;
  readonly informers: InformerSet;
  readonly controllers: Controllers | undefined;
  /** Restarts the controllers, as after a leader change. */
  restartControllers(): Promise<void>;
  readonly scheduler: Scheduler | undefined;
  clientAs(user: UserInfo): Client;
  transportAs(user: UserInfo): Transport;
  /** Waits until `check` returns a value. Calls it again after every informer change. */
  until<T>(check: () => T | undefined | false, ...informers: readonly Changing[]): Promise<T>;
  readonly pods: Informer<Pod>;
  readonly replicaSets: Informer<ReplicaSet>;
  readonly deployments: Informer<Deployment>;
  readonly nodes: Informer<Node>;
}

/** An informer of any kind. */
interface Changing {
  subscribe(handler: () => void): () => void;
}

export interface TestClusterOptions {
  readonly controllers?: boolean;
  /** Only these controllers run. The default is all. */
  readonly controllerNames?: readonly string[];
  readonly scheduler?: boolean | Pick<Parameters<typeof startScheduler>[0], "options" | "callExtender">;
  readonly controllerOptions?: Partial<ControllerOptions> & FeatureControllerOptions;
  /** Delays the watch events that components receive. */
  readonly watchDelayMs?: number;
  /** Awaited before every component request, so that a test can control the order of events. */
  readonly beforeRequest?: (request: Request, username: string) => Promise<void> | undefined;
  /** Responds in place of a kubelet when a component requests `nodes/NAME/proxy/PATH`. */
  readonly answerProxy?: (nodeName: string, path: string, request: Request) => Promise<Response>;
  /** Defaults to the system clock and random source. */
  readonly world?: World;
}

export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const world = options.world ?? createSystemWorld({ level: process.env["TEST_LOG"] === "1" ? "debug" : "error" });
  // New nodes keep the taint until the node controller removes it.
  const admission = { enable: [], disable: options.controllers ? [] : ["TaintNodesByCondition"] };
  const server = await startServer({
    world,
    controllerRules: controllerSet.permissions(),
    admission,
    admitsPods: !options.controllers,
  });
  const clientOver = (transport: Transport) => createClient({ transport, userAgent: "test" });
  const { client, clientAs, transportAs } = server;
  const informers = createInformerSet({ client, world });
  const component = (username: string) => {
    const transport = transportAs({ username, groups: ["system:authenticated"] });
    const send: Transport = async (request) => delayed(await transport(request), request, options.watchDelayMs ?? 0);
    return clientOver((request) => {
      const [, nodeName, path = ""] = /\/api\/v1\/nodes\/([^/]+)\/proxy\/([^?]*)/.exec(request.url) ?? [];
      if (nodeName !== undefined && options.answerProxy) return options.answerProxy(nodeName, path, request);
      return options.beforeRequest?.(request, username)?.then(() => send(request)) ?? send(request);
    });
  };

  const launchControllers = () =>
    controllerSet.start({
      names: options.controllerNames,
      clientFor: (name) => component(controllerUser(name)),
      world,
      options: { rootCa: testRootCa, clusterCidr: "10.42.0.0/16", ...options.controllerOptions },
    });
  let controllers = options.controllers ? launchControllers() : undefined;
  const scheduler = options.scheduler
    ? startScheduler({
        client: component("system:kube-scheduler"),
        world,
        ...(options.scheduler === true ? {} : options.scheduler),
      })
    : undefined;

  const pods = informers.informer(podResource);
  const replicaSets = informers.informer(resourceReferences.replicaSets);
  const deployments = informers.informer(resourceReferences.deployments);
  const nodes = informers.informer(nodeResource);
  await Promise.all([informers.synced(), controllers?.started, scheduler?.started]);
  // Admission requires each pod's ServiceAccount. If controllers run, they create it.
  const accounts = informers.informer(resourceReferences.serviceAccounts);
  await until(() => accounts.get("default/default"), [accounts]);

  return {
    client,
    api: server,
    informers,
    get controllers() {
      return controllers;
    },
    async restartControllers() {
      await controllers?.stop();
      controllers = launchControllers();
      await controllers.started;
    },
    scheduler,
    clientAs,
    transportAs,
    pods,
    replicaSets,
    deployments,
    nodes,
    until: (check, ...others) => until(check, others.length > 0 ? others : [pods, replicaSets, deployments, nodes]),
    async [Symbol.asyncDispose]() {
      await controllers?.stop();
      await scheduler?.stop();
      informers.stop();
      await server[Symbol.asyncDispose]();
    },
  };
}

/** Returns the controller's own user, so that requests beyond its permissions are rejected. */
const controllerUser = (name: string): string => userOfController(name).username;

export function until<T>(check: () => T | undefined | false, informers: readonly Changing[]): Promise<T> {
  return new Promise((resolve, reject) => {
    const unsubscribe: (() => void)[] = [];
    let done = false;
    const ask = () => {
      if (done) return;
      try {
        const answer = check();
        if (answer === undefined || answer === false) return;
        finish();
        resolve(answer);
      } catch (error) {
        finish();
        reject(error);
      }
    };
    const finish = () => {
      done = true;
      for (const each of unsubscribe) each();
    };
    for (const informer of informers) unsubscribe.push(informer.subscribe(ask));
    if (done) finish();
    ask();
  });
}

/** Delays each chunk of a watch. */
function delayed(response: Response, request: Request, delayMs: number): Response {
  if (delayMs === 0 || !response.body || !request.url.includes("watch=true")) return response;
  const late = new TransformStream<Uint8Array, Uint8Array>({
    async transform(chunk, controller) {
      await Bun.sleep(delayMs);
      controller.enqueue(chunk);
    },
  });
  return new Response(response.body.pipeThrough(late), response);
}

export interface KubeletOptions {
  /** Whether a pod becomes ready; called for each pod that is not yet running. */
  readonly becomesReady?: (pod: Pod) => boolean;
}

/**
 * Simulates all kubelets: runs bound pods, or with `anyPod` all pods, and deletes pods that have a deletionTimestamp.
 */
export function startFakeKubelet(
  cluster: TestCluster,
  options: KubeletOptions & { readonly anyPod?: boolean } = {},
): () => void {
  const { becomesReady = () => true, anyPod = false } = options;
  const busy = new Set<string>();
  let address = 0;
  const act = async (pod: Pod): Promise<void> => {
    const { name, namespace, uid, deletionTimestamp } = pod.metadata;
    if (deletionTimestamp) {
      const remove = { gracePeriodSeconds: 0, preconditions: { uid } };
      await cluster.client.delete(podResource, { name, namespace }, remove);
    } else if ((anyPod || pod.spec?.nodeName) && (pod.status?.phase ?? "Pending") === "Pending") {
      await setPodStatus(cluster.client, pod, { ready: becomesReady(pod), ip: `10.42.0.${(address++ % 250) + 2}` });
    }
  };
  return cluster.pods.subscribe(({ type, object }) => {
    const key = `${object.metadata.uid}/${object.metadata.resourceVersion}`;
    if (type === "deleted" || busy.has(key)) return;
    busy.add(key);
    // On a conflict, the other write's event triggers a retry.
    act(object).catch(() => undefined);
  });
}

export async function setPodStatus(
  client: Client,
  pod: Pod,
  to: { readonly ready: boolean; readonly ip?: string; readonly phase?: "Running" | "Succeeded" | "Failed" },
): Promise<Pod> {
  const at = formatTime(Date.now());
  const status = to.ready ? ("True" as const) : ("False" as const);
  const conditions = setCondition(pod.status?.conditions, { type: "Ready", status }, at);
  const next: Pod = {
    ...pod,
    status: {
      ...pod.status,
      phase: to.phase ?? "Running",
      conditions,
      ...(to.ip ? { podIP: to.ip, podIPs: [{ ip: to.ip }] } : {}),
    },
  };
  return client.update(podResource, next, { subresource: "status" });
}

export function newNode(
  name: string,
  changes: Partial<Node["spec"]> = {},
  labels: Record<string, string> = {},
): Draft<Node> {
  const amounts = { cpu: "4", memory: "8Gi", pods: "110" };
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { "kubernetes.io/hostname": name, ...labels } },
    spec: { ...changes },
    status: {
      capacity: amounts,
      allocatable: amounts,
      conditions: [
        {
          type: "Ready",
          status: "True",
          reason: "KubeletReady",
          message: "",
          lastTransitionTime: formatTime(Date.now()),
        },
      ],
    },
  };
}

/** Creates the node and reports its status, as a kubelet does. */
export async function addNode(cluster: TestCluster, node: Draft<Node>): Promise<Node> {
  const created = await cluster.client.create(nodeResource, node);
  // A patch does not conflict with the writes of controllers to the new node.
  const patch = { status: node.status };
  return cluster.client.patch(nodeResource, { name: created.metadata.name }, patch, {
    type: "merge",
    subresource: "status",
  });
}

export function newDeployment(
  name: string,
  replicas: number,
  spec: Partial<Draft<Deployment>["spec"]> = {},
): Draft<Deployment> {
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace: "default" },
    spec: {
      replicas,
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: { app: name } },
        spec: { containers: [{ name: "c", image: "example.test/app:1" }] },
      },
      ...spec,
    } as Deployment["spec"],
  };
}

export function newPod(name: string, spec: Partial<Pod["spec"]> = {}): Manifest<Pod> {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "default" },
    spec: { containers: [{ name: "c", image: "example.test/app:1" }], ...spec } as Pod["spec"],
  };
}

/** Reads, modifies and writes the object, retrying on conflicts. */
export async function updateWithRetry<T extends KubeObject>(
  client: Client,
  resource: Parameters<Client["get"]>[0] & { readonly object?: T },
  object: T,
  change: (object: T) => T,
): Promise<T> {
  for (;;) {
    const { name, namespace } = object.metadata;
    const latest = (await client.get(resource, { name: name!, namespace })) as T;
    try {
      return (await client.update(resource, change(latest))) as T;
    } catch (error) {
      if (!(error instanceof Error && "reason" in error && error.reason === "Conflict")) throw error;
    }
  }
}
