/** Logs outlive their pods, with real containers. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("the log history", () => {
  let cluster: Cluster;
  async function agent(line: string, ...more: string[]): Promise<string> {
    const { code, stdout, stderr } = await cluster.cli([...line.split(" "), ...more]);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "n1", "--container-log-max-size", "1Mi"]);
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("every run is found after restarts, deletion and an agent crash, until the namespace is deleted", async () => {
    const script =
      "echo >> /data/runs; n=$$(wc -l < /data/runs); echo run $$n; [ $$n -gt 2 ] || exit $$n; exec sleep 3600";
    const web = {
      image: busyboxImage,
      command: ["sh", "-c", script],
      restart: "always",
      stop_grace_period: "1s",
      volumes: ["data:/data"],
    };
    const file = join(testDirectory(), "compose.yaml");
    writeFileSync(file, JSON.stringify({ name: "shop", services: { web }, volumes: { data: {} } }));
    const compose = (line: string) => agent(`compose -f ${file} ${line}`);
    const untilLogged = (text: string) =>
      eventually(text, async () => (await cluster.kubectl(["logs", "-n", "shop", "deploy/web"])).stdout.includes(text));
    await cluster.cli(["compose", "-f", file, "up", "-d"]);
    await untilLogged("run 3");
    await compose("restart");
    await untilLogged("run 4");
    expect(await compose("logs --no-log-prefix")).toBe("run 1\nrun 2\nrun 3\nrun 4\n");
    expect(await compose("logs --tail 2")).toBe("web-1  | run 3\nweb-1  | run 4\n");
    await compose("stop");
    expect(await compose("logs --tail 1")).toBe("web-1  | run 4\n");

    await agent("delete -n shop deploy/web");
    await cluster.crash();
    await cluster.start();
    const history = await agent("logs -n shop deploy/web --history --since 1h --grep", "run [14]");
    expect(history.replace(/^[\d-]+ [\d:]+ web-\S+ /gm, "").split("\n")).toEqual([
      "| run 1",
      "exited with code 1 (Error) on n1",
      "exited with code 2 (Error) on n1",
      expect.stringContaining("exited"),
      "| run 4",
      expect.stringContaining("exited"),
      "",
    ]);
    await agent("delete namespace shop");
    await eventually(
      "the archive is empty",
      async () => readdirSync(join(cluster.dataDirectory, "log-archive")).length === 0,
    );
  });

  test("a rotated log is complete after the range that a warning names", async () => {
    await agent(`run counter --image ${busyboxImage} --restart Never -- seq 300000`);
    await cluster.must(["wait", "pod/counter", "--for=jsonpath={.status.phase}=Succeeded"]);
    const kept = await agent("logs counter");
    await agent("delete pod counter");
    const { stdout, stderr } = await cluster.cli(["logs", "counter", "--history"]);
    expect(stderr).toContain("the log of counter was rotated");
    expect(Bun.hash(stdout.match(/(?<=\| )\d+\n/g)!.join(""))).toBe(Bun.hash(kept));
  });
});
