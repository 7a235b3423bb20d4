/** Paused or partitioned nodes must keep their pods, and a fenced pod must never run twice. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { isConditionTrue } from "#api/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, selfImage } from "./images.ts";
import { get, ThreeMachines } from "./three-machines.ts";

describe.skipIf(cannotRun(skipReason))("three machines", () => {
  let cluster: ThreeMachines;
  let machines: ThreeMachines["machines"];
  let nodes: ThreeMachines["nodes"];
  let first: Cluster;

  beforeAll(async () => {
    cluster = new ThreeMachines();
    ({ machines, nodes, first } = cluster);
    await cluster.start();
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  /** Lists all pods by UID with their containers, so that any restart or replacement changes the result. */
  const running = async () => {
    const { items } = JSON.parse(await first.must(["get", "pods", "-o", "json"]));
    return items
      .filter(({ metadata }: { metadata: { deletionTimestamp?: string } }) => !metadata.deletionTimestamp)
      .map((pod: { metadata: { uid: string }; status: { containerStatuses: { containerID: string }[] } }) =>
        [pod.metadata.uid, ...pod.status.containerStatuses.map(({ containerID }) => containerID)].join(),
      )
      .sort();
  };

  /**
   * Waits until the node controller has acted on `seconds` without a heartbeat, so that any eviction is overdue. It
   * detects this with a pod that the node cannot start, which the controller deletes when its toleration expires.
   */
  async function untilLeaderHasSeenSilence(nodeName: string, seconds: number): Promise<void> {
    const uid = await first.must(["get", "node", nodeName, "-o", "jsonpath={.metadata.uid}"]);
    await first.must(["apply", "-f", "-"], { stdin: witnessManifest({ nodeName, uid: uid.trim(), seconds }) });
    const isDeleted = async () => {
      const { items } = await first.client.list(resourceReferences.pods, { namespace: "default" });
      return items.every(({ metadata }) => metadata.name !== "witness");
    };
    await eventually("the witness pod is deleted", isDeleted, 90_000, 250);
  }

  test("a node whose agent is paused for 20 s loses nothing", async () => {
    await first.must(["apply", "-f", "-"], { stdin: bareManifest });
    await first.must(["wait", "pod/bare", "--for=condition=Ready", "--timeout=60s"]);
    const before = await running();
    const { pid } = nodes[2]!.agent!;
    process.kill(pid, "SIGSTOP");
    try {
      await cluster.untilNode("m3", "NotReady");
      await untilLeaderHasSeenSilence("m3", 20);
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await cluster.untilNode("m3", "Ready");
    expect(await running()).toEqual(before);
  });

  test("a node that is partitioned only from the leader keeps its pods", async () => {
    const { stdout } = await first.cli(["member", "list", "-o", "json"]);
    const leader = JSON.parse(stdout).find(({ role }: { role: string }) => role === "leader").name;
    const victim = machines.find(({ name }) => name !== leader && name !== "m1")!;
    const before = await running();
    victim.setDeaf(machines.filter(({ name }) => name === leader));
    try {
      await cluster.untilNode(victim.name, "NotReady");
      await untilLeaderHasSeenSilence(victim.name, 20);
    } finally {
      victim.setDeaf([]);
    }
    await cluster.untilNode(victim.name, "Ready");
    expect(await running()).toEqual(before);
  });

  test("a partitioned node stops a fence-after pod before its replacement starts", async () => {
    await first.must(["apply", "-f", "-"], { stdin: fencedManifest });
    await first.must(["rollout", "status", "deployment/single", "--timeout=60s"]);
    const [old] = await cluster.pods("single");
    const machine = machines.find(({ name }) => name === old!.node)!;
    const answers = async () => (await get(machine, `http://${old!.ip}:8080/`)).code === 0;
    expect(await answers()).toBe(true);
    let hasRunTwice = false;
    machine.setConnected(false);
    try {
      await eventually(
        "it is replaced",
        async () => {
          const other = (await cluster.pods("single")).find(({ name }) => name !== old!.name);
          // The old container is checked after the new one: if it still runs now, both were running at the same time.
          if (other !== undefined) hasRunTwice ||= await answers();
          return other?.ip !== undefined;
        },
        60_000,
        50,
      );
    } finally {
      machine.setConnected(true);
    }
    expect(hasRunTwice).toBe(false);
    await cluster.untilNode(machine.name, "Ready");
    expect(await answers()).toBe(false);
  });
});

describe.skipIf(cannotRun(skipReason))("a server with two workers", () => {
  test("loses no pods when the server is partitioned from both workers", async () => {
    using segment = new NetworkSegment(3);
    const flags = ["--runtime", "simulated", "--disable", "proxy,dns", "--log-level", "warn"];
    await using stack = new AsyncDisposableStack();
    const [server, ...workers] = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name, ...flags], { bind: "0.0.0.0", wrap: inside })),
    );
    await server!.start();
    const { stdout: token } = await server!.cli(["token", "create", "--role", "worker"]);
    for (const worker of workers) await worker.join(segment.machines[0]!.address, token.trim());
    const pods = async () => (await server!.must(["get", "pods", "-o", "name"])).split("\n").sort();
    const readyNodes = async () => (await server!.must(["get", "nodes"])).split(" Ready ").length - 1;
    await eventually("all nodes are ready", async () => (await readyNodes()) === 3);
    await server!.must(["create", "deployment", "web", "--image=example.com/web", "--replicas=6"]);
    await server!.must(["rollout", "status", "deployment/web", "--timeout=60s"]);
    const list = async <T>(resource: string): Promise<readonly T[]> =>
      JSON.parse(await server!.must(["get", resource, "-o", "json"])).items;
    const podsOfWorkers = async () =>
      (await list<Pod>("pods")).filter(({ spec }) => spec.nodeName !== segment.machines[0]!.name);
    expect(await podsOfWorkers()).not.toBeEmpty();
    const before = await pods();
    segment.machines[0]!.setConnected(false);
    await eventually("the workers are not ready", async () => (await readyNodes()) === 1);
    // The node controller marks pods as not ready in the same pass in which it would declare their node lost. Only the
    // resulting taint evicts them.
    const areUnknown = async () =>
      !(await podsOfWorkers()).some(({ status }) => isConditionTrue(status?.conditions, "Ready"));
    await eventually("the leader takes the workers for lost", areUnknown, 60_000);
    const taints = (await list<Node>("nodes")).flatMap(({ spec }) => spec?.taints ?? []);
    expect(taints.map(({ effect }) => effect)).toEqual(["NoSchedule", "NoSchedule"]);
    segment.machines[0]!.setConnected(true);
    await eventually("all nodes are ready", async () => (await readyNodes()) === 3);
    expect(await pods()).toEqual(before);
  });
});

const bareManifest = `
apiVersion: v1
kind: Pod
metadata: { name: bare }
spec:
  nodeName: m3
  terminationGracePeriodSeconds: 0
  containers: [{ name: bare, image: "${busyboxImage}", imagePullPolicy: Never, command: ["sleep", "100000"] }]
`;

/** The controller replaces only pods that have an owner. */
const witnessManifest = ({ nodeName, uid, seconds }: { nodeName: string; uid: string; seconds: number }) => `
apiVersion: v1
kind: Pod
metadata:
  name: witness
  ownerReferences: [{ apiVersion: v1, kind: Node, name: ${nodeName}, uid: ${uid}, controller: true }]
spec:
  nodeName: ${nodeName}
  terminationGracePeriodSeconds: 0
  tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: ${seconds} }]
  containers: [{ name: witness, image: "${busyboxImage}", imagePullPolicy: Never }]
`;

const fencedManifest = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: single }
spec:
  replicas: 1
  selector: { matchLabels: { app: single } }
  template:
    metadata:
      labels: { app: single }
      annotations: { kubun.dev/fence-after: 5s }
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{ key: kubernetes.io/hostname, operator: NotIn, values: [m1] }]
      containers:
        - name: single
          image: ${selfImage}
          imagePullPolicy: Never
          args: ["hello"]
          readinessProbe: { httpGet: { path: /healthz, port: 8080 }, periodSeconds: 1 }
`;
