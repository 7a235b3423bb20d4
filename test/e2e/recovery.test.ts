/** After losing its servers, a cluster must get its nodes back, with their volumes intact. */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFileSync } from "#lib/base/io.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { get, ThreeMachines } from "./three-machines.ts";

const leaseOnly = ["--node-lease-duration-seconds", "40"];

/** An agent with its own loopback address, and a file in a volume. */
function node(n: number, name = `n${n}`, moreFlags: readonly string[] = []): Cluster {
  const flags = ["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns", ...moreFlags];
  const made = new Cluster(flags, { bind: `127.0.0.${n}` });
  replaceFileSync(volumeFile(made), "rows");
  return made;
}

const volumeFile = ({ dataDirectory }: Cluster): string => join(dataDirectory, "kubelet/volumes/pvc-1/table");
const expectVolumes = (...nodes: readonly Cluster[]): void => {
  for (const each of nodes) expect(readFileSync(volumeFile(each), "utf8")).toBe("rows");
};

/** Runs a command on the node's data directory. Throws if it fails. */
async function local(of: Cluster, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await of.cli([...words, "--data-dir", of.dataDirectory]);
  if (code !== 0) throw new Error(stderr);
  return stdout.trim();
}

const token = async (of: Cluster, ...flags: string[]): Promise<string> =>
  (await of.cli(["token", "create", "--uses", "0", ...flags])).stdout.trim();
const workerToken = (of: Cluster): Promise<string> => token(of, "--role", "worker");

async function save(of: Cluster): Promise<string> {
  const file = join(testDirectory(), "cluster.db");
  await local(of, "snapshot", "save", file);
  return file;
}

async function roles(of: Cluster): Promise<Record<string, string>> {
  const members = JSON.parse((await of.cli(["member", "list", "-o", "json"])).stdout) as {
    name: string;
    role: string;
  }[];
  return Object.fromEntries(members.map(({ name, role }) => [name, role]));
}

/** No volume owns the directory of `volumeFile`, and every disaster ends with the advice to rotate the credentials. */
const unrelatedCodes = ["VolumeUnknown", "RevokedAccessRestored", "RemovedServerHasKeys"];

/** Waits until `agent status` reports exactly these node problems. */
async function expectProblems(of: Cluster, ...expected: readonly string[]): Promise<void> {
  const read = async (): Promise<void> => {
    const { stdout } = await of.cli(["status", "-o", "json", "--data-dir", of.dataDirectory]);
    const { problems } = JSON.parse(stdout) as { problems: { code: string; object: { kind: string; name: string } }[] };
    const found = problems
      .filter(({ code, object }) => object.kind === "Node" && !unrelatedCodes.includes(code))
      .map(({ code, object }) => `${object.name} ${code}`);
    expect(found.sort()).toEqual([...expected]);
  };
  await eventually(`the problems are: ${expected.join(", ") || "none"}`, () => read().then(() => true), 60_000);
}

/** Starts a pod, to show that the node's kubelet works with this cluster. */
async function runOn(of: Cluster, nodeName: string, pod: string): Promise<void> {
  await of.must(["run", pod, "--image=example.com/x", `--overrides=${JSON.stringify({ spec: { nodeName } })}`]);
  await of.must(["wait", `pod/${pod}`, "--for=condition=Ready", "--timeout=60s"]);
}

const containerOf = (of: Cluster, pod: string): Promise<string> =>
  of.must([
    "get",
    "pod",
    pod,
    "-o",
    "jsonpath={.metadata.uid} {.metadata.deletionTimestamp} {..containerID} {..restartCount}",
  ]);

describe.skipIf(cannotRun(skipReason))("a cluster after a disaster", () => {
  test.each([
    ["workers", []],
    ["workers without heartbeats", leaseOnly],
  ])("the only server is restored at another address, and its %s reconnect automatically", async (_, flags) => {
    await using lost = node(1);
    await using running = node(2, "n2", flags);
    await using rebooted = node(3, "n3", flags);
    await using removed = node(4);
    await using restored = node(5);
    await lost.start();
    const secret = await workerToken(lost);
    for (const each of [running, rebooted, removed]) await each.join("127.0.0.1", secret);
    await runOn(lost, "n2", "database");
    const container = await containerOf(lost, "database");
    await lost.must(["delete", "node", "n4"]);
    await eventually("the worker is removed", async () => !("n4" in (await roles(lost))));
    const backup = await save(lost);
    await runOn(lost, "n2", "later");
    await lost.crash();
    await rebooted.crash();

    const listed = await local(restored, "snapshot", "restore", backup, "--node-name", "n5", "--exclude", "n1");
    expect(listed).toMatch(
      /n1 +is locked out.*\nn2 +reconnects automatically\nn3 +reconnects automatically\n\nA worker that was removed after/,
    );
    await restored.start();
    await expectProblems(restored, "n3 NodeNotReconnected");
    await runOn(restored, "n2", "first");
    expect(await containerOf(restored, "database")).toBe(container);
    expect(await restored.must(["get", "--raw", "/api/v1/nodes/n2/proxy/pods"])).not.toContain('"later"');

    // Its command line still names the lost server.
    await rebooted.join("127.0.0.1", secret);
    await expectProblems(restored);
    expect(await roles(restored)).toEqual({ n2: "worker", n3: "worker", n5: "leader" });
    await removed.stop();
    await expect(removed.join("127.0.0.5")).rejects.toThrow("does not have this node as a member");
    expectVolumes(running, rebooted, removed, restored);
  });

  test("after two of three servers are lost, the worker and a former server rejoin the recovered server", async () => {
    await using survivor = node(1);
    await using second = node(2);
    await using third = node(3);
    await using worker = node(4);
    await survivor.start();
    const secret = await token(survivor);
    for (const each of [second, third]) await each.join("127.0.0.1", secret);
    await worker.join("127.0.0.2", await workerToken(survivor));
    await eventually(
      "three voters",
      async () => Object.values(await roles(survivor)).filter((role) => role === "voter").length === 2,
    );
    await runOn(survivor, "n4", "database");
    const container = await containerOf(survivor, "database");
    for (const each of [second, third, survivor]) await each.crash();

    const listed = await local(survivor, "recover", "--yes");
    expect(listed).toMatch(
      /n2 +was a server, and must join again\n.*\nn4 +reconnects automatically[^]*agent join SERVER --token/,
    );
    await survivor.start();
    await expectProblems(survivor, "n2 NodeMustRejoin", "n3 NodeMustRejoin");
    expect(await containerOf(survivor, "database")).toBe(container);

    await second.join("127.0.0.1", secret);
    await survivor.must(["delete", "node", "n3"]);
    await expectProblems(survivor);
    expect(await roles(survivor)).toEqual({ n1: "leader", n2: "learner", n4: "worker" });
    expect(readdirSync(join(second.dataDirectory, "former-1"))).toEqual(
      expect.arrayContaining(["member", "pki", "node.json"]),
    );
    expect(second.output).toContain(join(second.dataDirectory, "encryption.keys.kept-1"));
    await second.stop();
    await second.join("127.0.0.1", secret);
    expect(existsSync(join(second.dataDirectory, "former-2"))).toBe(false);
    expectVolumes(survivor, second, worker);
  });

  test("the leader and a worker without heartbeats die together, and only those two are reported", async () => {
    await using leader = node(1);
    await using second = node(2);
    await using third = node(3);
    await using dead = node(4, "n4", leaseOnly);
    await using alive = node(5, "n5", leaseOnly);
    await leader.start();
    const secret = await token(leader);
    for (const each of [second, third]) await each.join("127.0.0.1", secret);
    for (const each of [dead, alive]) await each.join("127.0.0.1", await workerToken(leader));
    await eventually(
      "three voters",
      async () => Object.values(await roles(leader)).filter((role) => role === "voter").length === 2,
    );
    await runOn(leader, "n5", "database");
    const container = await containerOf(leader, "database");
    await Promise.all([leader.crash(), dead.crash()]);

    const ready = ["get", "node", "n4", "-o", 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'];
    await eventually(
      "the dead worker is noticed",
      async () => (await second.must(ready)) === "Unknown",
      120_000,
      1_000,
    );
    await expectProblems(second, "n1 NodeNotReporting", "n4 NodeNotReporting");
    expect(await containerOf(second, "database")).toBe(container);

    await leader.start();
    await dead.join();
    await expectProblems(second);
  });

  test("three nodes are restored on one machine, and the applications start", async () => {
    await using lost = node(1);
    await using second = node(2);
    await using worker = node(3);
    await using restored = node(1);
    await lost.start();
    await second.join("127.0.0.1", await token(lost));
    await worker.join("127.0.0.1", await workerToken(lost));
    await lost.must(["cordon", "n1"]);
    await lost.must(["create", "deployment", "web", "--image=example.com/x", "--replicas=4"]);
    await lost.must(["rollout", "status", "deployment/web"]);
    await lost.must(["uncordon", "n1"]);
    const uid = await lost.must(["get", "node", "n3", "-o", "jsonpath={.metadata.uid}"]);
    const ownerReferences = [{ apiVersion: "v1", kind: "Node", name: "n3", uid }];
    const common = { accessModes: ["ReadWriteOnce"], storageClassName: "" };
    const size = { storage: "1Mi" };
    const items = [
      {
        kind: "PersistentVolume",
        metadata: { name: "disk", ownerReferences },
        spec: { ...common, capacity: size, hostPath: { path: "/disk" } },
      },
      { kind: "PersistentVolumeClaim", metadata: { name: "disk" }, spec: { ...common, resources: { requests: size } } },
    ].map((each) => ({ apiVersion: "v1", ...each }));
    await lost.must(["create", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    const backup = await save(lost);
    for (const each of [lost, second, worker]) await each.crash();

    const restore = ["snapshot", "restore", backup, "--node-name", "n1"];
    await expect(local(restored, ...restore)).rejects.toThrow("also has the nodes n2, n3; pass --missing-nodes");
    await local(restored, ...restore, "--missing-nodes", "remove");
    await restored.start();
    await eventually("all pods run on the one machine", async () => {
      const pods = await restored.must([
        "get",
        "pods",
        "-o",
        "jsonpath={range .items[*]}{.spec.nodeName} {.status.phase},{end}",
      ]);
      return pods === "n1 Running,".repeat(4);
    });
    await expectProblems(restored);
    const advice = async () =>
      (await restored.cli(["status", "-o", "json"])).stdout.match(
        /"code": "(RevokedAccessRestored|RemovedServerHasKeys)"/g,
      ) ?? [];
    await eventually("the status advises a rotation", async () => new Set(await advice()).size === 2);
    await local(restored, "rotate-credentials", "--dismiss");
    await eventually("the advice is gone", async () => (await advice()).length === 0);
    const volumes =
      "jsonpath={range .items[*]}{.status.phase}{.metadata.deletionTimestamp}{.metadata.ownerReferences},{end}";
    expect(await restored.must(["get", "pv,pvc", "-o", volumes])).toBe("Bound,Bound,");

    await worker.join("127.0.0.1", await workerToken(restored));
    await runOn(restored, "n3", "back");
    expectVolumes(worker, restored);
  });

  test("a former server's containers keep running, and an excluded node releases its addresses and keeps its images", async () => {
    await using cluster = new ThreeMachines(["--node-lease-duration-seconds", "60"]);
    await cluster.start();
    await cluster.spread();
    const [first, second, third] = cluster.nodes as [Cluster, Cluster, Cluster];
    const [machine, , thirdMachine] = cluster.machines;
    const pods = await cluster.pods();
    const kept = pods.find(({ node }) => node === "m2")!;
    const container = await containerOf(first, kept.name);
    const images = readdirSync(join(third.dataDirectory, "runtime/images/records"));
    for (const each of cluster.nodes) await each.crash();

    await local(first, "recover", "--yes", "--exclude", "m3");
    await first.start();
    // Another Node takes the range that m3 had.
    await first.must(["create", "-f", "-"], {
      stdin: '{ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "m4" } }',
    });
    await first.must(["wait", "node/m4", "--for=jsonpath={.spec.podCIDR}"]);
    const oldGateway = pods.find(({ node }) => node === "m3")?.ip?.replace(/\d+$/, "1");
    const addresses = async () => (await run(thirdMachine!.inside(["cat", "/proc/net/fib_trie"]))).stdout;
    expect(await addresses()).toContain(`-- ${oldGateway}\n`);
    const secret = await workerToken(first);
    for (const each of [second, third]) await each.join(machine!.address, secret);
    await first.must(["delete", "node", "m4"]);
    await expectProblems(first);

    expect(await containerOf(first, kept.name)).toBe(container);
    expect(await first.must(["get", "nodes", "-l", "node-role.kubernetes.io/control-plane", "-o", "name"])).toBe(
      "node/m1\n",
    );
    await eventually("the pod answers", async () =>
      (await get(machine!, `http://${kept.ip}:8080/`)).stdout.includes(kept.name),
    );
    expect(await addresses()).not.toContain(`-- ${oldGateway}\n`);
    expect(readdirSync(join(third.dataDirectory, "runtime/images/records"))).toEqual(images);
  });

  test("a restore drill does not take over a healthy cluster's workers", async () => {
    await using real = node(1);
    await using worker = node(2);
    await using practice = node(3, "n1");
    await real.start();
    await worker.join("127.0.0.1", await workerToken(real));
    await local(practice, "snapshot", "restore", await save(real), "--node-name", "n1", "--missing-nodes", "keep");
    await practice.start();
    await expectProblems(practice, "n2 NodeInOldCluster");
    await runOn(real, "n2", "still-here");

    await real.stop();
    await worker.stop();
    await worker.join("127.0.0.3");
    await expectProblems(practice);
    expectVolumes(worker);
  });

  test("a worker that has returned can become a server of the restored cluster", async () => {
    const flags = (n: number) => [
      "--node-name",
      `n${n}`,
      "--runtime",
      "simulated",
      "--disable",
      "proxy,dns",
      "--max-voters",
      "1",
    ];
    const at = (n: number) => new Cluster(flags(n), { bind: `127.0.0.${n}` });
    await using lost = at(1);
    await using spare = at(2);
    await using worker = at(3);
    await using restored = at(1);
    await lost.start();
    const secret = await token(lost);
    for (const each of [spare, worker]) await each.join("127.0.0.1", secret);
    const backup = await save(lost);
    for (const each of [lost, spare]) await each.crash();
    expect(await local(restored, "snapshot", "restore", backup, "--node-name", "n1", "--exclude", "n2")).toMatch(
      /n3 +reconnects automatically/,
    );
    await restored.start();
    // Only a server of the new cluster can write to its store.
    await eventually(
      "it writes as a server",
      async () => (await worker.kubectl(["create", "configmap", "x"])).code === 0,
      60_000,
    );
    expect(await roles(restored)).toEqual({ n1: "leader", n3: "learner" });
  });

  test("a node joins again with its old directory after it was removed or has left", async () => {
    await using server = node(1);
    await using worker = node(2);
    await server.start();
    const secret = await workerToken(server);
    await expect(worker.join("127.0.0.1", "rubbish")).rejects.toThrow("is not a join token");
    expect(readdirSync(worker.dataDirectory).filter((name) => name !== "pki")).toEqual(["kubelet"]);
    await worker.join("127.0.0.1", secret);
    const formerDirectories = () =>
      readdirSync(worker.dataDirectory)
        .filter((name) => /^(former|rejoin)/.test(name))
        .sort();

    await worker.stop();
    await worker.join("127.0.0.1", "a token that is of no use any more");
    expect(formerDirectories()).toEqual([]);

    await worker.stop();
    await server.cli(["member", "remove", "n2"]);
    await expect(worker.join("127.0.0.1", await token(server, "--ttl", "1ms"))).rejects.toThrow(
      "the token has expired",
    );
    expect(formerDirectories()).toEqual([]);
    // Its Node still exists, and the token is a worker token.
    await worker.join("127.0.0.1", secret);
    await runOn(server, "n2", "after-removal");

    await local(worker, "leave", "--yes", "--timeout", "1s");
    await worker.agent!.exited;
    await worker.join("127.0.0.1", await token(server));
    await runOn(server, "n2", "after-leaving");
    expect([await roles(server), formerDirectories()]).toEqual([
      { n1: "leader", n2: "learner" },
      ["former-1", "former-2"],
    ]);
    expectVolumes(server, worker);
  });
});
