/**
 * The only test of the binary in `npm test`. A host has one pod network, so only n1 runs pods. Without root, n1
 * simulates its containers, and the nodes share the machine's network, so they avoid the default ports.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { resourceReferences } from "#api/client/index.ts";
import { eventually } from "../support/eventually.ts";
import { freePort } from "../support/free-ports.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason as noContainers } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const { deployments, pods } = resourceReferences;
const simulated = ["--runtime=simulated", "--disable=proxy,dns"];
const apiPort = freePort();

describe.skipIf(cannotRun(!existsSync(agentPath) && "dist/agent is missing; run `npm run build`"))(
  "three nodes",
  () => {
    const withoutPods = [...simulated, "--taint=smoke=no-pods:NoSchedule"];
    const n1 = createNode(1, noContainers ? simulated : []);
    const n2 = createNode(2, withoutPods);
    const n3 = createNode(3, withoutPods);
    const nodes = { n1, n2, n3 };

    beforeAll(async () => {
      await n1.start();
      const { stdout: token } = await n1.cli(["token", "create", "--uses", "2"]);
      for (const node of [n2, n3]) await node.join(`127.0.0.1:${apiPort}`, token.trim());
      if (!noContainers) await importBusybox(n1);
    });
    afterAll(() => Promise.all([n1, n2, n3].map((node) => node[Symbol.asyncDispose]())));

    test("form a cluster with three voters", async () => {
      await eventually("three voters", async () => {
        const roles = (await listMembers(n3)).map(({ role }) => role);
        expect(roles.toSorted()).toEqual(["leader", "voter", "voter"]);
        return true;
      });
    });

    test("roll out a Deployment that is applied as YAML over HTTP", async () => {
      expect((await applyWeb(n2, 1)).status).toBe(201);
      await eventually("the pod is ready", async () => (await readWebStatus(n3))?.readyReplicas === 1);
    });

    test.skipIf(cannotRun(noContainers))("run a real container, which serves requests", async () => {
      const [pod] = (await n2.client.list(pods, { namespace: "default" })).items;
      const response = await fetch(`http://${pod?.status?.podIP}:8080/name`);
      expect(await response.text()).toBe(`${pod?.metadata.name}\n`);
    });

    test("keep their objects and reconcile a change after the leader is killed", async () => {
      const leader = (await listMembers(n1)).find(({ role }) => role === "leader");
      if (leader === undefined) throw new Error("the cluster has no leader");
      await nodes[leader.name].crash();

      const survivor = leader.name === "n2" ? n3 : n2;
      const accepted = await eventually("a write is accepted", async () => {
        const response = await applyWeb(survivor, 2);
        return response.ok && response;
      });
      expect(await accepted.json()).toMatchObject({ metadata: { generation: 2 } });
      await eventually("a second pod exists", async () => (await readWebStatus(survivor))?.replicas === 2);
    });
  },
);

function createNode(number: number, flags: readonly string[]): Cluster {
  const ports = [`--api-port=${apiPort}`, `--peer-port=${freePort()}`, `--kubelet-port=${freePort()}`];
  return new Cluster([`--node-name=n${number}`, "--disable=etcd", ...ports, ...flags], { bind: `127.0.0.${number}` });
}

async function listMembers(node: Cluster): Promise<readonly { name: "n1" | "n2" | "n3"; role: string }[]> {
  return JSON.parse((await node.cli(["member", "list", "-o", "json"])).stdout);
}

async function readWebStatus({ client }: Cluster) {
  return (await client.get(deployments, { namespace: "default", name: "web" })).status;
}

function applyWeb(node: Cluster, replicas: number): Promise<Response> {
  const body = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: web
          image: ${busyboxImage}
          command: [sh, -c, "hostname > /tmp/name && exec httpd -f -p 8080 -h /tmp"]
          readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 }
`;
  const url = "https://api/apis/apps/v1/namespaces/default/deployments/web?fieldManager=smoke";
  const headers = { "content-type": "application/apply-patch+yaml" };
  return node.fetch(new Request(url, { method: "PATCH", headers, body }));
}
