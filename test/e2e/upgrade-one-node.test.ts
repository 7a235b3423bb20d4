/** `agent upgrade` on a single node. upgrade.test.ts adds more nodes, a writing client, and the loss of the leader. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { appendFileSync, copyFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import { ask, monitors, type Process, settled } from "./node-inspection.ts";

describe.skipIf(cannotRun(skipReason))("an upgrade of the only node", () => {
  const directory = testDirectory();
  const installed = join(directory, "agent");
  /** The same code, with another size and checksum. */
  const next = join(directory, "next");
  const config = join(directory, "config.yaml");
  let node: Cluster;
  let containers: readonly Process[];

  beforeAll(async () => {
    for (const path of [installed, next]) copyFileSync(agentPath, path);
    appendFileSync(next, "next");
    writeFileSync(config, "");
    node = new Cluster(["--config", config], { binary: installed });
    await node.start();
    await importBusybox(node);
    await node.must(["create", "secret", "generic", "kept", "--from-literal=word=hello"]);
    await node.must(["create", "deployment", "sleeper", `--image=${busyboxImage}`, "--", "sleep", "3600"]);
    await settled(node);
    containers = monitors(node);
    expect(containers).toHaveLength(1);
  });

  afterAll(() => node[Symbol.asyncDispose]());

  async function upgrade() {
    await eventually("the node is healthy", async () => {
      const { nodes } = (await ask(node, "GET", "/kubun/v1/upgrade")).body as UpgradeStatus;
      return nodes.every(({ unhealthyReason }) => !unhealthyReason);
    });
    const flags = ["--yes", "--min-healthy-time", "500ms", "--timeout", "5m", "--kubeconfig", node.kubeconfig];
    return run([agentPath, "upgrade", next, ...flags], { timeoutMs: 600_000 });
  }

  async function expectIntactOn(binary: string): Promise<void> {
    const { size } = statSync(binary);
    expect([installed, `/proc/${node.agent!.pid}/exe`].map((path) => statSync(path).size)).toEqual([size, size]);
    expect(monitors(node).map(({ pid }) => pid)).toEqual(containers.map(({ pid }) => pid));
    expect(await node.must(["get", "secret/kept", "-o", "jsonpath={.data.word}"])).toBe(btoa("hello"));
  }

  test("is checked against the cluster's format, not the client's", async () => {
    const server = { formats: { dataDirectory: { writes: 99, readsMin: 3, readsMax: 99 } } };
    const nodes = [{ name: "m1", role: "leader" }];
    await using older = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ nodes, server }) });
    const kubeconfig = join(directory, "older.kubeconfig");
    const clusters = [{ name: "older", cluster: { server: older.url.origin } }];
    const contexts = [{ name: "older", context: { cluster: "older" } }];
    writeFileSync(kubeconfig, JSON.stringify({ clusters, contexts, "current-context": "older" }));
    const result = await run([agentPath, "upgrade", next, "--dry-run", "--kubeconfig", kubeconfig]);
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining("does not support cluster format 99") });
  });

  test("is rolled back if the new binary does not start", async () => {
    // The file is read only at startup, so this simulates a new version that has dropped a setting.
    writeFileSync(config, "formerSetting: 1\n");
    const { code, stderr } = await upgrade().finally(() => writeFileSync(config, ""));
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("The upgrade was rolled back") });
    expect(stderr).toContain('unknown setting "formerSetting"');
    await expectIntactOn(agentPath);
  });

  test("replaces the binary, and keeps the objects and the running containers", async () => {
    expect(await upgrade()).toMatchObject({ code: 0, stdout: expect.stringContaining("The upgrade is complete") });
    await expectIntactOn(next);
  });
});
