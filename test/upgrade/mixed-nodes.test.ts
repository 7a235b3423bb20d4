/** Converts the nodes of a format 1 cluster in awkward orders and states. The nodes simulate their containers. */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { agentPath, Cluster, run, skipReason } from "../e2e/harness.ts";
import { createTestCertificates } from "../etcd/certificates.ts";
import { EtcdProcess } from "../etcd/etcd-process.ts";
import { eventually } from "../support/eventually.ts";
import { withConsequences } from "../support/problems.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const oldPath = oldBinaryPath(releasedCommits[0]!);
const until = (what: string, probe: () => Promise<unknown>) => eventually(what, probe, 120_000);

const nodeOf = (name: string, number: number, flags: string[] = []) =>
  new Cluster(["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns,ingress", ...flags], {
    bind: `127.0.0.${number}`,
    binary: oldPath,
  });

const withOld = (node: Cluster, ...words: string[]) =>
  mustRun([oldPath, ...words], { env: { KUBECONFIG: node.kubeconfig } });

/** Returns the start, which may wait for other nodes. */
async function upgrade(node: Cluster, command: "start" | "join") {
  await node.stop();
  node.binary = agentPath;
  return { started: node[command]() };
}

type Problem = { code: string; detail: string; consequences?: Problem[] };

async function problemsOf(node: Cluster) {
  const { stdout } = await node.cli(["status", "-o", "json", "--data-dir", node.dataDirectory]);
  return withConsequences<Problem>(JSON.parse(stdout).problems);
}

const untilHealthy = (node: Cluster) =>
  until("there is no problem", async () => {
    expect(await problemsOf(node)).toEqual([]);
    return true;
  });

const untilCleanedUp = ({ dataDirectory }: Cluster) =>
  until("the former files are deleted", async () => !existsSync(join(dataDirectory, "kubun-conversion")));

/** Runs the guide's command that puts the former files back. */
function goBack({ dataDirectory }: Cluster) {
  const [, script] = /sudo sh -ec '([^']+)'/.exec(readFileSync("docs/guides/upgrade.md", "utf8"))!;
  return run(["sh", "-ec", script!.replace("/var/lib/kubun", dataDirectory)]);
}

/** Creates a Secret, and a Service with an annotation that has a new name. */
async function write(node: Cluster, name: string) {
  await until(`${name} is written`, () => node.must(["create", "secret", "generic", name, "--from-literal=a=b"]));
  await node.must(["create", "service", "externalname", name, "--external-name=db.example"]);
  await node.must(["annotate", "service", name, "kubun.dev/ready-first=true"]);
}

async function expectConverted(node: Cluster, ...names: string[]) {
  for (const name of names) {
    expect(await node.must(["get", "secret", name, "-o", "jsonpath={.data.a}"])).toBe(btoa("b"));
    const annotations = await node.must(["get", "service", name, "-o", "jsonpath={.metadata.annotations}"]);
    expect(JSON.parse(annotations)).toEqual({ "kubun.dev/prefer-ready-endpoints": "true" });
  }
}

describe.skipIf(cannotRun(skipReason, noTool("etcd")))("a cluster of format 1", () => {
  test("loses no write if its nodes are upgraded one by one, and no pod runs on a mix of formats", async () => {
    await using m1 = nodeOf("m1", 1);
    await using m2 = nodeOf("m2", 2);
    await using m3 = nodeOf("m3", 3);
    await using early = nodeOf("early", 4);
    await using late = nodeOf("late", 5);
    await m1.start();
    for (const node of [m2, m3, early, late]) {
      const role = node === m2 || node === m3 ? "server" : "worker";
      await node.join("127.0.0.1", (await withOld(m1, "token", "create", "--role", role)).trim());
    }
    await until("there are three voters", async () => (await withOld(m1, "status")).includes("3 voters"));
    await write(m1, "before");

    const starts = [await upgrade(early, "join"), await upgrade(m3, "join")];
    await until("the worker says why it waits", async () =>
      JSON.stringify(await problemsOf(early)).includes("the servers to run the new binary"),
    );
    await write(m1, "without-m3");
    starts.push(await upgrade(m2, "join"));
    await Promise.all(starts.map(({ started }) => started));
    await expectConverted(m3, "before", "without-m3");

    // What an unconverted node would rename must stay as a user has written it since.
    await m3.must(["create", "configmap", "since"]);
    await m3.must(["annotate", "configmap", "since", "kubun.dev/ready-first=kept"]);
    await (
      await upgrade(m1, "start")
    ).started;
    await expectConverted(m1, "before", "without-m3");
    expect(await m1.must(["get", "configmap", "since", "-o", "yaml"])).toContain("kubun.dev/ready-first: kept");

    await until("the old worker is reported", async () =>
      (await problemsOf(m1)).some(({ code, detail }) => code === "WorkersNotConverted" && detail === "late"),
    );
    const pki = join(late.dataDirectory, "pki");
    const credentials = ["--cacert", `${pki}/ca.crt`, "--cert", `${pki}/kubelet.crt`, "--key", `${pki}/kubelet.key`];
    const { stdout } = await run(["curl", "-sS", ...credentials, "https://127.0.0.1:6443/api/v1/nodes/late"]);
    expect(JSON.parse(stdout)).toMatchObject({ code: 503, message: expect.stringContaining("new binary on late") });

    await (
      await upgrade(late, "join")
    ).started;
    await untilHealthy(m1);
    for (const node of [m1, m2, m3, early, late]) await untilCleanedUp(node);
  });

  test("is converted in an external etcd, whose former contents are kept", async () => {
    await using certificates = await createTestCertificates();
    const file = (name: Parameters<typeof certificates.file>[0]) => certificates.file(name);
    const tls = { cert: file("server.pem"), key: file("server.key"), clientCa: file("ca.pem") };
    const binary = cachedTool("etcd")!;
    await using etcd = await EtcdProcess.start({ binary, tls });
    await using m1 = nodeOf("m1", 1, [
      ...["--datastore-endpoint", etcd.endpoint, "--datastore-cafile", file("ca.pem")],
      ...["--datastore-certfile", file("client.pem"), "--datastore-keyfile", file("client.key")],
    ]);
    await m1.start();
    await write(m1, "before");
    await (
      await upgrade(m1, "start")
    ).started;
    const dataDirectory = join(testDirectory(), "etcd");
    const etcdutl = join(dirname(binary), "etcdutl");
    await mustRun([
      etcdutl,
      "snapshot",
      "restore",
      join(m1.dataDirectory, "kubun-conversion/etcd.db"),
      "--data-dir",
      dataDirectory,
    ]);
    await expectConverted(m1, "before");
    await untilHealthy(m1);

    await using former = await EtcdProcess.start({ binary, dataDirectory });
    const get = [cachedTool("etcdctl")!, "--endpoints", former.endpoint, "get", "--prefix"];
    expect(await mustRun([...get, "/registry/services/"])).toContain("kubun.dev/ready-first");
  });

  test("is converted after a restore that has not started yet, whose store is only a Raft snapshot", async () => {
    const snapshot = join(testDirectory(), "snapshot.db");
    await using lost = nodeOf("m1", 1);
    await lost.start();
    await write(lost, "before");
    await withOld(lost, "snapshot", "save", snapshot, "--data-dir", lost.dataDirectory);
    await lost.stop();

    await using m1 = nodeOf("m1", 1);
    await withOld(m1, "snapshot", "restore", snapshot, "--node-name", "m1", "--data-dir", m1.dataDirectory);
    await mustRun(["cp", join(lost.dataDirectory, "encryption.keys"), m1.dataDirectory]);
    await withOld(lost, "reset", "--yes", "--data-dir", lost.dataDirectory);
    expect(readdirSync(join(m1.dataDirectory, "member")).join()).toContain(".snapshot");
    await (
      await upgrade(m1, "start")
    ).started;
    await expectConverted(m1, "before");
  });

  test("is not converted while its agent runs, and returns to its binary with the kept files", async () => {
    await using m1 = nodeOf("m1", 1);
    await m1.start();
    await write(m1, "before");
    const flags = ["--data-dir", m1.dataDirectory, "--bind", m1.bind, ...m1.flags];
    expect((await run([agentPath, "up", ...flags])).stderr).toContain(`is running on ${m1.dataDirectory}`);
    expect(existsSync(join(m1.dataDirectory, "kubun-conversion"))).toBe(false);

    await m1.stop();
    {
      using _busy = Bun.listen({ hostname: m1.bind, port: 6443, socket: { data() {} } });
      const { code, stderr } = await run([agentPath, "up", ...flags]);
      expect([code, stderr]).toEqual([1, expect.stringContaining(`Converted ${m1.dataDirectory}.`)]);
    }
    expect((await run([oldPath, "up", ...flags])).stderr).toContain("a newer version of kubun");

    expect((await goBack(m1)).code).toBe(0);
    await m1.start();
    await write(m1, "after-return");
    await (
      await upgrade(m1, "start")
    ).started;
    await expectConverted(m1, "before", "after-return");
    await untilHealthy(m1);

    await untilCleanedUp(m1);
    expect((await goBack(m1)).code).not.toBe(0);
    expect(existsSync(join(m1.dataDirectory, "member"))).toBe(true);
  });
});
