/** Tests request-based pod and node autoscaling with the compiled binary. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { buildAgentImage } from "./images.ts";

const noIp = Bun.which("ip") ? undefined : "ip is not installed";

describe.skipIf(cannotRun(skipReason))("autoscaling", () => {
  let cluster: Cluster;
  const get = (what: string, path: string) => cluster.must(["get", ...what.split(" "), "-o", `jsonpath={${path}}`]);
  const agent = async (...words: readonly string[]) =>
    (await run([agentPath, ...words, "--kubeconfig", cluster.kubeconfig])).stdout;
  const keepPodsFor = (stabilizationWindowSeconds: number) => {
    const patch = { spec: { behavior: { scaleDown: { stabilizationWindowSeconds } } } };
    return cluster.must(["patch", "hpa/busy", "-p", JSON.stringify(patch)]);
  };
  /** After this, a new pod stays up however long its client pauses between packets. */
  async function becomeIdle(): Promise<void> {
    await keepPodsFor(0);
    const isZero = async () => (await get("deployment/busy", ".spec.replicas")) === "0";
    await eventually(
      "no pods",
      async () => (await isZero()) && (await get("pods", ".items[*].metadata.name")) === "",
      90_000,
      200,
    );
    await keepPodsFor(300);
  }
  const ask = async (address: string) => {
    const headers = { host: "busy.example.com", connection: "close" };
    return (await fetch(`http://${address}/`, { headers, keepalive: false })).status;
  };

  beforeAll(async () => {
    cluster = new Cluster([], { bind: "0.0.0.0" });
    await cluster.start();
    await buildAgentImage(cluster);
    // The first test needs no pool.
    const example = (await Bun.file("examples/autoscaled.yaml").text()).replace(/ +nodeSelector:.*\n/, "");
    await eventually("NodePools are served", () => cluster.must(["apply", "-f", "-"], { stdin: example }));
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test("Ingress requests and Service connections are held while a workload scales from zero", async () => {
    await eventually(
      "requests are held",
      async () => (await get("servicetraffic/busy", ".spec.holdRequests")) === "true",
    );
    await eventually("the proxy listens", () => fetch("http://127.0.0.1/"));
    for (const address of ["127.0.0.1", await get("service/busy", ".spec.clusterIP")]) {
      await becomeIdle();
      expect([address, await ask(address)]).toEqual([address, 200]);
    }
    expect(await agent("top")).toMatch(
      /^NAME +CPU\(cores\) +CPU\(%\) +MEMORY\(bytes\) +MEMORY\(%\)\n\S+ +\d+m +\d+% +\d+Mi +\d+%\n$/,
    );
    expect(
      await cluster.must([
        "get",
        "--raw",
        `/api/v1/nodes/${await get("nodes", ".items[0].metadata.name")}/proxy/stats/history`,
      ]),
    ).toContain("pods");
  });

  test.skipIf(cannotRun(skipReason, noIp))(
    "a request waits for node scale-up, and the idle node is removed cleanly",
    async () => {
      await becomeIdle();
      const changePool = (spec: object) =>
        cluster.must(["patch", "nodepool/local", "--type=merge", "-p", JSON.stringify({ spec })]);
      // If the first node misses a heartbeat, the pod may start on a second node. The first one is then idle, and the
      // example's pool would remove it after five seconds.
      await changePool({ scaleDown: { idleSeconds: 3600 } });
      const patch = { spec: { template: { spec: { nodeSelector: { "kubun.dev/node-pool": "local" } } } } };
      await cluster.must(["patch", "deployment/busy", "-p", JSON.stringify(patch)]);
      const answer = ask("127.0.0.1");
      const name = await eventually(
        "a machine",
        async () => (await get("nodepool/local", ".status.machines[0].name")) || undefined,
      );
      expect(await agent("plan", "--scale")).toContain(name);
      expect(await answer).toBe(200);

      // With a second node, the first one stops sending packets for unknown pods to its router, which is the server here.
      await changePool({ minNodes: 2 });
      const paths = () => get(`node/${name}`, ".metadata.annotations.kubun\\.dev/pod-paths");
      await eventually("a path between the nodes", async () => (await paths()).includes("local-"), 60_000, 200);
      expect(await ask("127.0.0.1")).toBe(200);
      await changePool({ minNodes: 0, scaleDown: { idleSeconds: 5 } });
      await becomeIdle();
      await eventually(
        "no machine",
        async () => (await get("nodepool/local", ".status.machines[*].name")) === "",
        120_000,
        200,
      );
      expect(await get("nodes", ".items[*].metadata.name")).not.toContain(name);
      expect(
        [`/run/netns/kubun-${name}`, `${cluster.dataDirectory}/providers/local/${name}`].filter(existsSync),
      ).toEqual([]);
    },
  );
});
