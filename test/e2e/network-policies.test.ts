/** Tests NetworkPolicies between pods on a server and a worker, starting with a pod's first packet. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { inNetworkNamespace } from "#lib/linux/io.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const web = { app: "web" };
const friend = { role: "friend" };
const friendsOnly = {
  podSelector: { matchLabels: web },
  ingress: [{ from: [{ podSelector: { matchLabels: friend } }], ports: [{ port: "http" }] }],
};

describe.skipIf(cannotRun(skipReason))("NetworkPolicies", () => {
  let segment: NetworkSegment;
  let cluster: Cluster;
  let worker: Cluster;
  /** The server's nftables socket. */
  let nft: NftSocket;
  let webIp = "";

  beforeAll(async () => {
    segment = new NetworkSegment(2);
    [cluster, worker] = segment.machines.map(
      ({ name, inside }) => new Cluster(["--node-name", name], { bind: "0.0.0.0", wrap: inside }),
    ) as [Cluster, Cluster];
    await cluster.start();
    nft = inNetworkNamespace(`/proc/${cluster.agent!.pid}/ns/net`, () => new NftSocket());
    const { stdout: token } = await cluster.cli(["token", "create", "--role", "worker"]);
    await worker.join(segment.machines[0]!.address, token.trim());
    await Promise.all([importBusybox(cluster), importBusybox(worker)]);
    const ports = [{ name: "http", containerPort: 8080 }];
    await create(
      podOf("web", { labels: web, script: "httpd -p 9090 -h /etc; exec httpd -f -p 8080 -h /etc", ports }),
      podOf("friend", { labels: friend, script: "sleep 1000000", nodeName: "m2" }),
      podOf("outsider", { script: "sleep 1000000" }),
    );
    await cluster.must(["wait", "pod", "--all", "--for=condition=Ready", "--timeout=60s"]);
    await cluster.must(["expose", "pod", "web", "--port=80", "--target-port=http"]);
    webIp = await cluster.must(["get", "pod", "web", "-o", "jsonpath={.status.podIP}"]);
  });

  afterAll(async () => {
    for (const node of [worker, cluster]) await node?.[Symbol.asyncDispose]();
    nft?.[Symbol.dispose]();
    segment?.[Symbol.dispose]();
  });

  const ownTables = () => nft.tables().filter((name) => name.startsWith("kubun-policies"));

  function podOf(
    name: string,
    of: { script: string; labels?: object; ports?: readonly object[]; nodeName?: string },
  ): object {
    const { script, labels = {}, ports = [], nodeName = "m1" } = of;
    const container = { name: "main", image: busyboxImage, command: ["sh", "-c", script], ports };
    const spec = { nodeName, restartPolicy: "Never", terminationGracePeriodSeconds: 0, containers: [container] };
    return { apiVersion: "v1", kind: "Pod", metadata: { name, labels }, spec };
  }

  const create = (...items: readonly object[]) =>
    cluster.must(["create", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });

  async function apply(name: string, spec: object): Promise<void> {
    const policy = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name }, spec };
    const { code, stderr } = await cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(policy) });
    expect([code, stderr]).toEqual([0, ""]);
  }

  const reaches = async (pod: string, address: string): Promise<boolean> =>
    (await cluster.kubectl(["exec", pod, "--", "timeout", "1", "wget", "-qO-", `http://${address}/passwd`])).code === 0;
  const opens = (pod: string, address: string) => eventually(`${pod} reaches ${address}`, () => reaches(pod, address));
  const closes = (pod: string, address: string) =>
    eventually(`${pod} no longer reaches ${address}`, async () => !(await reaches(pod, address)));

  test("deny by default, then allow by label and named port, including through a Service", async () => {
    await opens("outsider", `${webIp}:8080`);
    await apply("default-deny", { podSelector: {}, policyTypes: ["Ingress"] });
    await closes("outsider", `${webIp}:8080`);
    await apply("friends", friendsOnly);
    await opens("friend", `${webIp}:8080`);
    await opens("friend", "web");
    expect(await reaches("friend", `${webIp}:9090`)).toBe(false);
    expect(await reaches("outsider", "web")).toBe(false);
  });

  test("nodes reach pods of other nodes, and outside clients do not reach them through a node", async () => {
    await cluster.must(["patch", "service", "web", "-p", '{"spec":{"type":"NodePort"}}']);
    const port = await cluster.must(["get", "service", "web", "-o", "jsonpath={.spec.ports[0].nodePort}"]);
    const [server, other] = segment.machines.map(({ address }) => `http://${address}:${port}/passwd`);
    const get = async (url: string) => (await run(["curl", "-sS", "-m", "1", "-o", "/dev/null", url])).code === 0;
    const inside = segment.machines[1]!.inside(["curl", "-sS", "-m", "5", `http://${webIp}:8080/passwd`]);
    await eventually("the other node reaches the pod", async () => (await run(inside)).stdout.includes("root:"));
    expect([await get(server!), await get(other!)]).toEqual([false, false]);
    await apply("friends", { podSelector: { matchLabels: web }, ingress: [{ ports: [{ port: "http" }] }] });
    await eventually("both node ports are open", async () => (await get(server!)) && (await get(other!)));
    await apply("friends", friendsOnly);
    await eventually("both node ports are closed", async () => !(await get(server!)) && !(await get(other!)));
  });

  test("apply from a new pod's first packet, admitting only the allowed peer", async () => {
    const names = ["m1", "m2"].flatMap((node) => [1, 2].flatMap((n) => [`friend-${n}-${node}`, `other-${n}-${node}`]));
    const script = `timeout 5 wget -qO /dev/null http://${webIp}:8080/passwd && cat /proc/net/snmp`;
    const labelsOf = (name: string) => (name.includes("friend") ? friend : {});
    await create(...names.map((name) => podOf(name, { script, labels: labelsOf(name), nodeName: name.slice(-2) })));
    const phases = await eventually(
      "all new pods have ended",
      async () => {
        const text = await cluster.must(["get", "pods", ...names, "-o", "jsonpath={.items[*].status.phase}"]);
        const all = text.split(" ");
        return all.every((phase) => phase === "Succeeded" || phase === "Failed") && all;
      },
      60_000,
    );
    expect<string[]>(phases).toEqual(names.map((name) => (name.includes("friend") ? "Succeeded" : "Failed")));
    // Other nodes learn about a new pod at roughly the same time. Its own node knows it before its containers start.
    for (const name of ["friend-1-m1", "friend-2-m1"]) {
      expect(tcpCounters(await cluster.must(["logs", name]))).toMatchObject({ ActiveOpens: "1", RetransSegs: "0" });
    }
  });

  test("allow egress to an IP block with an exception, and to DNS", async () => {
    const except = [`${webIp}/32`];
    const egress = [{ to: [{ ipBlock: { cidr: "10.42.0.0/16", except } }] }];
    await apply("out", { podSelector: { matchLabels: friend }, policyTypes: ["Egress"], egress });
    await closes("friend", `${webIp}:8080`);
    const { code } = await cluster.kubectl(["exec", "friend", "--", "nslookup", "web.default.svc.cluster.local"]);
    expect(code).toBe(0);
    await apply("out", { podSelector: { matchLabels: friend }, policyTypes: ["Egress"], egress: [{}] });
    await opens("friend", `${webIp}:8080`);
  });

  test("rules persist when the enforcing process exits, and its replacement takes over", async () => {
    const { pid } = cluster.agent!;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
    const kubelet = children.find((child) => readFileSync(`/proc/${child}/cmdline`, "utf8").includes("part\0kubelet"));
    process.kill(Number(kubelet), "SIGKILL");
    expect(ownTables()).not.toEqual([]);
    await opens("friend", `${webIp}:8080`);
    expect(await reaches("outsider", `${webIp}:8080`)).toBe(false);
    await apply("friends", { podSelector: { matchLabels: web }, ingress: [{ ports: [{ port: "http" }] }] });
    await opens("outsider", `${webIp}:8080`);
    await apply("friends", friendsOnly);
    await closes("outsider", `${webIp}:8080`);
  });

  test("rules that other software removed are restored, and are deleted with the last policy", async () => {
    for (const name of ownTables()) nft.commit(new NftBatch().deleteTable(name));
    await closes("outsider", `${webIp}:8080`);
    await cluster.must(["delete", "networkpolicy", "--all"]);
    await opens("outsider", `${webIp}:8080`);
    expect(ownTables()).toEqual([]);
  });

  test("agent reset removes the rules", async () => {
    await apply("last", { podSelector: {} });
    await eventually("there are rules again", async () => ownTables().length > 0);
    await cluster[Symbol.asyncDispose]();
    expect(ownTables()).toEqual([]);
  });
});

/** Parses a line of names and a line of values from /proc/net/snmp. */
function tcpCounters(text: string): Readonly<Record<string, string>> {
  const [names = [], values = []] = text
    .split("\n")
    .filter((line) => line.startsWith("Tcp:"))
    .map((line) => line.split(" "));
  return Object.fromEntries(names.map((name, index) => [name, values[index] ?? ""]));
}
