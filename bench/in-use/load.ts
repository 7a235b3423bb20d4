/** The load of a cluster in use: web servers with probes, watched CRDs, Leases, a CronJob, scrapes and HTTP requests. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CronJob } from "#api/types/batch.v1.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { eventually } from "#test/support/eventually.ts";
import { timeConcurrently } from "../support/timing.ts";
import { Client } from "../upstream/client.ts";
import { busyboxPath } from "../upstream/images.ts";
import {
  benchDeploymentsPath,
  benchPodsPath,
  deploymentOf,
  healthCheckCommand,
  podSpecWith,
  webServerCommand,
  webServerPath,
  webServerPort,
} from "../upstream/workloads.ts";
import { crdOf } from "./crds.ts";

export const fullLoad = { pods: 50, crds: 120, operators: 10, settleSeconds: 120 };
export type LoadSize = typeof fullLoad;
export const quickLoad: LoadSize = { pods: 2, crds: 2, operators: 2, settleSeconds: 1 };

export interface LoadTarget {
  readonly kubeconfig: string;
  /** Undefined for a system without an Ingress. */
  readonly ingressAddress: string | undefined;
}

export interface Load extends Disposable {
  /** Rejects unless the system has carried the load, because a system that skips work would look efficient. */
  verify(): Promise<void>;
}

interface PeriodicRequest {
  readonly name: string;
  readonly periodMs: number;
  readonly send: () => Promise<unknown>;
}

const cronJobsPath = "/apis/batch/v1/namespaces/default/cronjobs";
const leasesPath = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const startTimeoutMs = 300_000;
const jobAgeMsMax = 150_000;
const failedShareMax = 0.01;

/** Resolves once all pods are ready and all clients have started. */
export async function startLoad({ kubeconfig, ingressAddress }: LoadTarget, size: LoadSize): Promise<Load> {
  using stack = new DisposableStack();
  const connect = () => stack.use(new Client(kubeconfig));
  const client = connect();
  await createWebServers(client, size.pods);
  // Each operator has one connection, one Lease and a share of the CRDs.
  const operators = Array.from({ length: size.operators }, connect);
  await timeConcurrently(size.crds, size.operators, (index) =>
    createAndWatchCrd(operators[index % size.operators]!, index),
  );
  await createCronJob(client);
  const requests = [
    ...(await Promise.all(operators.map((operator, index) => acquireLease(operator, `operator-${index}`)))),
    await prepareScrape(client),
    ...(ingressAddress ? [await createIngress(client, ingressAddress)] : []),
  ];
  const repeated = requests.map((request) => stack.use(repeatRequest(request)));
  const resources = stack.move();
  return {
    async verify() {
      for (const each of repeated) await each.verify();
      if ((await countHealthyPods(client)) !== size.pods) throw new Error("some pods are not ready, or have restarted");
      const { metadata, status } = await client.get<CronJob>(`${cronJobsPath}/report`);
      const since = status?.lastSuccessfulTime ?? metadata.creationTimestamp!;
      if (Date.now() - Date.parse(since) > jobAgeMsMax) throw new Error(`the CronJob has not succeeded since ${since}`);
    },
    [Symbol.dispose]: () => resources.dispose(),
  };
}

async function createWebServers(client: Client, replicas: number): Promise<void> {
  const spec = podSpecWith({
    command: webServerCommand(1),
    readinessProbe: { httpGet: { path: webServerPath, port: webServerPort }, timeoutSeconds: 5 },
    livenessProbe: { exec: { command: healthCheckCommand }, timeoutSeconds: 5 },
  });
  await client.send("POST", benchDeploymentsPath, deploymentOf("web", replicas, spec));
  await client.send("POST", "/api/v1/namespaces/default/services", {
    metadata: { name: "web" },
    spec: { selector: { app: "web" }, ports: [{ port: webServerPort }] },
  });
  await eventually(
    "all pods are ready",
    async () => (await countHealthyPods(client)) === replicas,
    startTimeoutMs,
    1_000,
  );
}

async function countHealthyPods(client: Client): Promise<number> {
  const { items } = await client.get<{ items: Pod[] }>(`${benchPodsPath}?labelSelector=app%3Dweb`);
  return items.filter(({ status }) => status?.containerStatuses?.some((each) => each.ready && !each.restartCount))
    .length;
}

/** The watch ends with the client's connection. */
async function createAndWatchCrd(client: Client, index: number): Promise<void> {
  const crd = crdOf(index);
  await client.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd);
  const path = `/apis/${crd.spec.group}/v1/${crd.spec.names.plural}`;
  // Until upstream has filled its watch cache, it rejects this list, and a watch could expire at once.
  await eventually(`${path} is served`, () => client.send("GET", `${path}?resourceVersion=0`), startTimeoutMs);
  await eventually(`${path} is watched`, () => client.watch(path, () => undefined), startTimeoutMs);
}

async function createCronJob(client: Client): Promise<void> {
  const template = { spec: { ...podSpecWith({ command: [busyboxPath, "date"] }), restartPolicy: "Never" } };
  await client.send("POST", cronJobsPath, {
    metadata: { name: "report" },
    spec: { schedule: "* * * * *", jobTemplate: { spec: { template } } },
  });
}

/** Like client-go's leader election, a renewal updates the last response, and reads the Lease only after a failure. */
async function acquireLease(client: Client, name: string): Promise<PeriodicRequest> {
  const path = `${leasesPath}/${name}`;
  const microTime = () => new Date().toISOString().replace("Z", "000Z");
  const spec = { holderIdentity: name, leaseDurationSeconds: 15, acquireTime: microTime(), renewTime: microTime() };
  let response: Buffer | undefined = await client.send("POST", leasesPath, { metadata: { name }, spec });
  async function send(): Promise<void> {
    const lease = JSON.parse((response ?? (await client.send("GET", path))).toString()) as Lease;
    response = undefined;
    response = await client.send("PUT", path, { ...lease, spec: { ...lease.spec, renewTime: microTime() } });
  }
  return { name: `renewal of Lease ${name}`, periodMs: 2_000, send };
}

async function prepareScrape(client: Client): Promise<PeriodicRequest> {
  // A complete `kubeadm init` grants this access, but the benchmark runs only the phases that write files.
  await client.send("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
    metadata: { name: "bench:kubelet-client" },
    roleRef: { kind: "ClusterRole", name: "system:kubelet-api-admin" },
    subjects: [{ kind: "User", name: "kube-apiserver-kubelet-client" }],
  });
  const { items } = await client.get<{ items: Node[] }>("/api/v1/nodes");
  const kubelets = items.map(({ metadata }) => `/api/v1/nodes/${metadata.name}/proxy/metrics`);
  const paths = ["/metrics", ...kubelets.flatMap((path) => [path, `${path}/cadvisor`])];
  const send = () => Promise.all(paths.map((path) => client.send("GET", path, undefined, "*/*")));
  await eventually("the metrics are served", send);
  return { name: "metrics scrape", periodMs: 30_000, send };
}

async function createIngress(client: Client, address: string): Promise<PeriodicRequest> {
  await client.send("POST", "/apis/networking.k8s.io/v1/namespaces/default/ingresses", {
    metadata: { name: "web" },
    spec: { defaultBackend: { service: { name: "web", port: { number: webServerPort } } } },
  });
  async function send(): Promise<string> {
    const response = await fetch(`http://${address}${webServerPath}`);
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.text();
  }
  await eventually("the Ingress responds", send);
  return { name: "Ingress request", periodMs: 200, send };
}

/**
 * Sends at a random time in each period. With fixed phases, the number of shared syncs would differ by a quarter between
 * runs. Pausing after each response would align the clients whose writes shared a sync.
 */
function repeatRequest({ name, periodMs, send }: PeriodicRequest): Load {
  const controller = new AbortController();
  const { signal } = controller;
  const firstMs = performance.now();
  let succeeded = 0;
  async function loop(): Promise<void> {
    for (let dueMs = firstMs; !signal.aborted; dueMs += periodMs) {
      try {
        await sleep(Math.max(0, dueMs + Math.random() * periodMs - performance.now()), undefined, { signal });
        await send();
        succeeded++;
      } catch (error) {
        if (!signal.aborted) console.error(`${name} failed: ${String(error)}`);
      }
    }
  }
  void loop();
  return {
    async verify() {
      const due = Math.floor((performance.now() - firstMs) / periodMs);
      if (succeeded < Math.floor(due * (1 - failedShareMax)))
        throw new Error(`${name}: only ${succeeded} of ${due} succeeded`);
    },
    [Symbol.dispose]: () => controller.abort(),
  };
}
