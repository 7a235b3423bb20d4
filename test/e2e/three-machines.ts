/** A cluster of three servers on one network segment, with real containers: six pods `web` and three pods `probe`. */
import { resourceReferences } from "#api/client/index.ts";
import { isConditionTrue } from "#api/index.ts";
import { NetworkSegment, type SegmentMachine } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { agentPath, Cluster, run } from "./harness.ts";
import { buildAgentImage, busyboxImage, importBusybox, selfImage } from "./images.ts";

export interface PodLocation {
  readonly name: string;
  readonly ip: string | undefined;
  readonly node: string | undefined;
}

export class ThreeMachines implements AsyncDisposable {
  readonly #segment = new NetworkSegment(3);
  readonly machines = this.#segment.machines;
  readonly nodes: readonly Cluster[];
  readonly first: Cluster;

  /** Every agent gets `flags`. */
  constructor(flags: readonly string[] = [], binary = agentPath) {
    this.nodes = this.machines.map(
      ({ name, address, inside }) =>
        new Cluster(["--node-name", name, "--log-level", "warn", ...flags], {
          bind: "0.0.0.0",
          address,
          wrap: inside,
          binary,
          cliBinary: binary,
        }),
    );
    this.first = this.nodes[0]!;
  }

  /** Waits until all pods are ready. */
  async start(): Promise<void> {
    const { first, nodes, machines } = this;
    await first.start();
    const { stdout: token } = await first.cli(["token", "create", "--uses", "2"]);
    await Promise.all(nodes.slice(1).map((node) => node.join(machines[0]!.address, token.trim())));
    await Promise.all([buildAgentImage(first), importBusybox(first)]);
    // Copy the images to the other nodes now, because some tests partition the first node.
    for (const node of nodes.slice(1)) {
      const pull = (image: string) => node.cli(["image", "pull", image, "--data-dir", node.dataDirectory]);
      for (const image of [selfImage, busyboxImage])
        await eventually(image, async () => (await pull(image)).code === 0, 90_000);
    }
    await first.must(["apply", "-f", "-"], { stdin: manifests });
    for (const name of ["web", "probe"]) {
      await first.must(["rollout", "status", `deployment/${name}`, "--timeout=60s"]);
    }
  }

  /** Replaces all pods unless every node has pods of both Deployments. */
  async spread(): Promise<void> {
    for (const app of ["web", "probe"]) {
      if (new Set((await this.pods(app)).map(({ node }) => node)).size === this.nodes.length) continue;
      await this.first.must(["delete", "pods", "-l", `app=${app}`]);
      await this.first.must(["rollout", "status", `deployment/${app}`, "--timeout=60s"]);
    }
  }

  /** Returns the non-terminating pods with this `app` label. */
  async pods(app = "web"): Promise<readonly PodLocation[]> {
    const query = { namespace: "default", labelSelector: `app=${app}` };
    const { items } = await this.first.client.list(resourceReferences.pods, query);
    return items
      .filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ metadata, spec, status }) => ({ name: metadata.name, ip: status?.podIP, node: spec.nodeName }));
  }

  async isReady(name: string): Promise<boolean> {
    const { status } = await this.first.client.get(resourceReferences.nodes, { name });
    return isConditionTrue(status?.conditions, "Ready");
  }

  async untilNode(name: string, state: "Ready" | "NotReady"): Promise<void> {
    const hasState = async () => (await this.isReady(name)) === (state === "Ready");
    await eventually(`${name} is ${state}`, hasState, 60_000, 250);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) await node[Symbol.asyncDispose]();
    this.#segment[Symbol.dispose]();
  }
}

export const get = (machine: SegmentMachine, url: string) => run(machine.inside(["curl", "-sS", "-m", "3", url]));

const manifests = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 6
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: { matchLabels: { app: web } } }
      containers:
        - name: web
          image: ${selfImage}
          imagePullPolicy: Never
          args: ["hello"]
          env: [{ name: MESSAGE, value: across }]
          readinessProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 1 }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: probe }
spec:
  replicas: 3
  selector: { matchLabels: { app: probe } }
  template:
    metadata: { labels: { app: probe } }
    spec:
      terminationGracePeriodSeconds: 0
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: probe } } }
      containers:
        - { name: probe, image: "${busyboxImage}", imagePullPolicy: Never, command: ["sleep", "100000"] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: NodePort
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080, nodePort: 30080 }]
`;
