/** Tests reading earlier versions of objects, including after a deletion and after a crash. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dataPaths } from "#app/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason } from "./harness.ts";

const manifest = (replicas: number) => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec: { containers: [{ name: web, image: example/app:1 }] }
`;

let cluster: Cluster;

describe.skipIf(cannotRun(skipReason))("history", () => {
  beforeAll(async () => {
    cluster = new Cluster(["--runtime", "simulated"]);
    await cluster.start();
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
  });

  const agent = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await cluster.cli(args);
    if (code !== 0) throw new Error(`agent ${args.join(" ")}: ${stderr}`);
    return stdout;
  };

  test("deleted objects can be read, even after a crash", async () => {
    await cluster.must(["apply", "-f", "-"], { stdin: manifest(2) });
    const podCount = async (...at: readonly string[]) =>
      (await agent("get", "pods", "-l", "app=web", "-o", "name", ...at)).split("\n").length - 1;
    await eventually("two pods", async () => (await podCount()) === 2);
    const list = await cluster.must(["get", "--raw", "/api/v1/pods?limit=1"]);
    const { metadata } = JSON.parse(list) as { metadata: { resourceVersion: string } };
    await cluster.must(["delete", "deployment", "web"]);
    await eventually("no pods", async () => (await podCount()) === 0);
    expect(await podCount("--at", metadata.resourceVersion)).toBe(2);
    await cluster.crash();
    await cluster.start();
    await eventually("the history", async () => (await podCount("--at", metadata.resourceVersion)) === 2);
    expect(await agent("history", "list", "deploy/web")).toMatch(
      /^REVISION +TIME +BY +CHANGE\n\d+ .* deleted\n(.*\n)*\d+ .* created\n$/,
    );
  });

  test("a purge deletes the earlier versions of one object, also a second time", async () => {
    await cluster.must(["create", "secret", "generic", "key", "--from-literal=a=1"]);
    const countOf = async (object: string) => JSON.parse(await agent("history", "list", object, "-o", "json")).length;
    for (const value of ["2", "3"]) {
      await cluster.must(["patch", "secret", "key", "-p", JSON.stringify({ stringData: { a: value } })]);
      expect(await countOf("secret/key")).toBe(2);
      await agent("history", "purge", "secret/key", "--yes");
      expect(await countOf("secret/key")).toBe(1);
    }
    expect(await countOf("deploy/web")).toBeGreaterThan(1);
    await agent("history", "purge", "deploy/web", "--yes");
    expect((await cluster.cli(["history", "list", "deploy/web"])).stderr).toContain("not found");
  });

  test("a server that has missed a purge carries it out when it starts", async () => {
    const { history } = dataPaths(cluster.dataDirectory);
    const countOf = async () => JSON.parse(await agent("history", "list", "secret/late", "-o", "json")).length;
    await cluster.must(["create", "secret", "generic", "late", "--from-literal=a=1"]);
    await cluster.must(["patch", "secret", "late", "-p", '{"stringData":{"a":"2"}}']);
    expect(await countOf()).toBe(2);
    await cluster.stop();
    cpSync(history, `${history}.before`, { recursive: true });
    await cluster.start();
    await agent("history", "purge", "secret/late", "--yes");
    await cluster.stop();
    rmSync(history, { recursive: true });
    renameSync(`${history}.before`, history);
    await cluster.start();
    expect(await countOf()).toBe(1);
  });

  test("the password of a URL is removed from the process list", async () => {
    const command = [agentPath, "apply", "-f", "-", "--field-manager", "rest:https://me:hunter2@backups.example/"];
    await using child = Bun.spawn(command, { stdin: "pipe", env: { KUBECONFIG: cluster.kubeconfig } });
    const commandLine = () => Bun.file(`/proc/${child.pid}/cmdline`).text();
    await eventually("the password is gone", async () => (await commandLine()).includes("https://xxxxxxxxxx@backups"));
  });

  test("diff and blame show an object's changes", async () => {
    await cluster.must(["create", "configmap", "c", "--from-literal=a=1", "--from-literal=b=1"]);
    await cluster.must(["patch", "configmap", "c", "-p", '{"data":{"b":"2"}}']);
    expect(await agent("history", "diff", "configmap/c")).toBe("- data.b: 1\n+ data.b: 2\n");
    const blamed = JSON.parse(await agent("history", "blame", "configmap/c", "-o", "json")) as {
      revision: string;
      path: string;
    }[];
    const revisionOf = (path: string) => Number(blamed.find((each) => each.path === path)!.revision);
    expect(revisionOf("data.b")).toBeGreaterThan(revisionOf("data.a"));
  });

  const hasProblem = async (code: string) => (await cluster.cli(["status", "-o", "json"])).stdout.includes(code);

  /** Restarts the agent with its history file overwritten from `offset` on. */
  async function corruptHistory(offset: number): Promise<void> {
    const path = join(dataPaths(cluster.dataDirectory).history, "history.db");
    await cluster.stop();
    writeFileSync(path, readFileSync(path).fill(0xff, offset));
    await cluster.start();
  }

  test("agent status reports a history that cannot be written, until the cause is fixed", async () => {
    const { history } = dataPaths(cluster.dataDirectory);
    await cluster.stop();
    rmSync(history, { recursive: true });
    writeFileSync(history, "not a directory");
    await cluster.start();
    await eventually("the problem is reported", () => hasProblem("HistoryNotRecorded"), 40_000, 1_000);
    rmSync(history);
    await eventually("the problem clears", async () => !(await hasProblem("HistoryNotRecorded")), 90_000, 1_000);
    await agent("history", "list", "namespace/default");
  }, 180_000);

  // The first three pages hold the schema and the cluster ID, so a file that keeps them still opens.
  test.each([3 * 4096, 0])(
    "agent status reports that a history with damage from byte %d was replaced",
    async (offset) => {
      await corruptHistory(offset);
      await eventually("the problem is reported", () => hasProblem("HistoryLost"), 30_000, 1_000);
      await agent("history", "list", "namespace/default");
    },
    90_000,
  );
});
