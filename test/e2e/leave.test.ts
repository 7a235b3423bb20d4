/** Replaces the servers of a cluster, one after another. The tests share the cluster, and run in order. */
import { afterAll, describe, expect, test } from "bun:test";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, skipReason } from "./harness.ts";

describe.skipIf(cannotRun(skipReason))("agent leave", () => {
  const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
  const nodes = [1, 2, 3, 4].map((n) => new Cluster(["--node-name", `n${n}`, ...flags], { bind: `127.0.0.${n}` }));
  const [n1, n2, n3, n4] = nodes as [Cluster, Cluster, Cluster, Cluster];
  afterAll(() => Promise.all(nodes.map((each) => each[Symbol.asyncDispose]())));

  const leave = (node: Cluster, ...more: string[]) =>
    node.cli(["leave", "--yes", "--data-dir", node.dataDirectory, ...more]);
  const token = async (server: Cluster) => (await server.cli(["token", "create"])).stdout.trim();
  const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
  async function voters(server: Cluster): Promise<string> {
    const members = JSON.parse((await server.cli(["member", "list", "-o", "json"])).stdout) as readonly MemberInfo[];
    return members.flatMap(({ name, role }) => (role === "leader" || role === "voter" ? name : [])).join();
  }

  test("fails, and keeps the node and its pod, if a PDB blocks the eviction", async () => {
    await n1.start();
    await n1.must(["create", "deployment", "web", "--image=example.com/web"]);
    await n1.must(["create", "pdb", "web", "--selector=app=web", "--min-available=1"]);
    await n1.must(["wait", "deployment/web", "--for=condition=Available", "--timeout=120s"]);
    await n2.join("127.0.0.1", await token(n1));
    expect(await leave(n1, "--timeout", "1s")).toMatchObject(failure("The node has not left"));
    await n1.must(["uncordon", "n1"]);
    const interrupted = Bun.spawn([agentPath, "leave", "--yes", "--data-dir", n1.dataDirectory], { stderr: "pipe" });
    await n1.must(["wait", "node/n1", "--for=jsonpath={.spec.unschedulable}=true", "--timeout=120s"]);
    interrupted.kill("SIGINT");
    expect(await interrupted.stderr.text()).toMatch(
      /^This removes the node .*\nThe node has not left, and stays cordoned/,
    );
    expect(await n1.must(["get", "pods", "-o", "jsonpath={.items[*].spec.nodeName}"])).toBe("n1");
    expect(await voters(n1)).toBe("n1");
    await n1.must(["delete", "pdb", "web"]);
  });

  test("hands over the only vote", async () => {
    expect(await leave(n1)).toMatchObject({ code: 0 });
    expect(await n1.agent!.exited).toBe(0);
    await n2.must(["create", "configmap", "after-the-first"]);
    expect(await voters(n2)).toBe("n2");
  });

  test("is idempotent, and tells systemd not to restart the node", async () => {
    expect(await leave(n1)).toMatchObject({ code: 0 });
    await expect(n1.start()).rejects.toThrow("this node has left its cluster");
    expect(await n1.agent!.exited).toBe(77);
    expect((await n1.cli(["status"])).stdout).toContain("it has left its cluster");
  });

  test("changes nothing if it would break quorum, and suggests a working remedy", async () => {
    for (const node of [n3, n4]) await node.join("127.0.0.2", await token(n2));
    await eventually("three voters", async () => (await voters(n2)) === "n2,n3,n4");
    await n4.crash();
    expect(await leave(n2)).toMatchObject(failure('"agent member remove n4"'));
    expect(await n2.must(["get", "node/n2", "-o", "jsonpath={.spec.unschedulable}"])).toBe("");
    expect(await voters(n2)).toBe("n2,n3,n4");

    expect(await n2.cli(["member", "remove", "n4"])).toMatchObject({ code: 0 });
    expect(await leave(n2)).toMatchObject({ code: 0 });
    await n3.must(["delete", "configmap", "after-the-first"]);
    expect(await voters(n3)).toBe("n3");
  });
});
