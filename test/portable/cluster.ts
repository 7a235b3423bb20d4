/**
 * A cluster without I/O: API server over a store in memory, controllers, scheduler, and a kubelet with simulated containers.
 * It runs on any JavaScript runtime. Applies a Deployment and prints its pods once all of them are Running.
 */
import { generateKeyPairSync } from "node:crypto";
import { type Client, createClient, resourceReferences } from "#api/client/index.ts";
import { resources } from "#api/index.ts";
import { createApiServer, type UserInfo } from "#apiserver/index.ts";
import { apiServerAdditions } from "#cmd/agent/api-server.ts";
import { controllerSet } from "#cmd/agent/controllers.ts";
import { startScheduler } from "#control/scheduler/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createKubelet, createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import { createSimulatedRuntime } from "#node/runtime/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";

const replicas = 3;
const world = createSystemWorld({ level: "error" });
const storage = createMemoryStorage(world);
const { privateKey, publicKey } = generateKeyPairSync("ec", {
  namedCurve: "P-256",
  publicKeyEncoding: { type: "spki", format: "pem" },
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
});
const noKubelet = () => Promise.reject(new Error("this cluster has no sockets"));
const apiServer = await createApiServer({
  world,
  storage,
  resources,
  additions: apiServerAdditions,
  serviceAccounts: { issuer: "https://kubernetes.default.svc", privateKeyPem: privateKey, publicKeyPem: publicKey },
  serviceCidr: "10.43.0.0/16",
  nodePortRange: { first: 30_000, last: 32_767 },
  advertise: { addresses: ["192.0.2.1"], port: 6443 },
  version: {
    major: "1",
    minor: "36",
    gitVersion: "v1.36.0",
    gitCommit: "",
    gitTreeState: "clean",
    buildDate: "",
    goVersion: "",
    compiler: "",
    platform: "",
  },
  kubelet: { request: noKubelet, upgrade: noKubelet },
  controllerRules: controllerSet.permissions(),
});
await apiServer.ready;

const user: UserInfo = { username: "kubernetes-admin", groups: ["system:masters"] };
const transport = (request: Request) => apiServer.handle(request, user);
const client: Client = createClient({ userAgent: "portable", transport });
const kubelet = await createKubelet({
  world,
  client,
  runtime: createSimulatedRuntime({ world, images: ["hello:1"] }),
  host: createInMemoryKubeletHost(),
  nodeName: "node-1",
  directory: "/kubelet",
  addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
  clusterDns: ["10.43.0.10"],
  clusterDomain: "cluster.local",
  version: "v1.36.0",
  port: 10250,
});
await kubelet.start();
const controllers = controllerSet.start({
  world,
  clientFor: () => client,
  options: { rootCa: "", clusterCidr: "10.42.0.0/16" },
});
const scheduler = startScheduler({ world, client });
await Promise.all([controllers.started, scheduler.started]);

const labels = { app: "hello" };
await client.create(resourceReferences.deployments, {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "hello", namespace: "default" },
  spec: {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: "hello", image: "hello:1" }] } },
  },
});

for (;;) {
  const { items } = await client.list(resourceReferences.pods, { namespace: "default", labelSelector: "app=hello" });
  const running = items.filter(({ status }) => status?.phase === "Running");
  if (running.length === replicas) {
    console.log(JSON.stringify(running.map(({ spec, status }) => ({ node: spec?.nodeName, phase: status?.phase }))));
    break;
  }
  await new Promise<void>((resolve) => world.clock.after(20, resolve));
}

await scheduler.stop();
await controllers.stop();
await kubelet.stop();
await apiServer.close();
storage.close();
