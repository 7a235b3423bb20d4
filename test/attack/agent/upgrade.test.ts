/** An upgrade runs a binary as root on every node, so only administrators may start one or choose the binary. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { architecture } from "#app/index.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import { clusterApiPaths } from "#store/cluster/index.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { ask } from "../../e2e/node-inspection.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { forbiddenRejection } from "../refusal.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import { fetchAs, joinAs, type JoinedNodeCredentials } from "./joining.ts";

const { upgrade, upgradeBinaries, upgradeReports } = clusterApiPaths;
/** JSON, so that it can be sent like any other body. It cannot be executed. */
const content = "no program";
const sha256 = Bun.SHA256.hash(JSON.stringify(content), "hex");
const sizeBytes = JSON.stringify(content).length;
const uploadPath = `${upgradeBinaries}/${sha256}?offset=0&size=${sizeBytes}`;
const request = { binaries: [{ architecture, sha256, sizeBytes }], timeoutMs: 1000, minHealthyMs: 0 };

describe.skipIf(cannotRun(skipReason))("an upgrade", () => {
  const server = new Cluster(["--node-name", "n1", "--runtime", "simulated", "--disable", "proxy,dns"]);
  let cluster: AttackedCluster;
  let stolen: JoinedNodeCredentials;
  let tenant: Awaited<ReturnType<AttackedCluster["createUser"]>>;

  beforeAll(async () => {
    await server.start();
    cluster = await AttackedCluster.of(server);
    stolen = await joinAs(cluster, (await server.cli(["token", "create", "--role", "worker"])).stdout.trim(), "stolen");
    tenant = await cluster.createUser("tenant", "cluster-admin");
  });
  afterAll(() => server[Symbol.asyncDispose]());

  const status = async () => (await ask(server, "GET", upgrade)).body as UpgradeStatus;

  test.each<[string, string, { method: string; body?: unknown }]>([
    ["started", upgrade, { method: "POST", body: request }],
    ["aborted", upgrade, { method: "DELETE" }],
    ["seen", upgrade, { method: "GET" }],
    ["given a binary", uploadPath, { method: "PUT", body: content }],
  ])("cannot be %s by a node, by the administrator of a namespace, or without credentials", async (_, path, init) => {
    const refusal = forbiddenRejection(init.method.toLowerCase(), path.split("?")[0]);
    for (const certificate of ["kubelet", "proxy", "dns"]) {
      await cluster.refuses(refusal, () => fetchAs(cluster, stolen, path, { ...init, certificate }));
    }
    await cluster.refuses(refusal, () => tenant(path, init));
    expect([401, 403]).toContain((await cluster.fetch(path, { method: init.method, keepalive: false })).status);
    expect(existsSync(join(server.dataDirectory, "upgrade"))).toBe(false);
  });

  test("rejects a tenant's reports and binary downloads", async () => {
    await cluster.refuses(forbiddenRejection("post", upgradeReports), () =>
      tenant(upgradeReports, { method: "POST", body: {} }),
    );
    await cluster.refuses(forbiddenRejection("get", `${upgradeBinaries}/${sha256}`), () =>
      tenant(`${upgradeBinaries}/${sha256}?offset=0`),
    );
  });

  test("lets a node download no other server file", async () => {
    for (const name of ["..%2F..%2Fpki%2Fca.key", "..%2Fstate.json", sha256]) {
      expect((await fetchAs(cluster, stolen, `${upgradeBinaries}/${name}?offset=0`)).status).toBe(404);
    }
  });

  test.each<[string, string, string, unknown, string]>([
    ["a path for a checksum", "PUT", `${upgradeBinaries}/..%2Fnode.json?offset=0&size=1`, 1, "SHA-256"],
    ["content that does not match the checksum", "PUT", uploadPath, "NO PROGRAM", "does not have the checksum"],
    ["a binary that was not uploaded", "POST", upgrade, request, "was not uploaded"],
    ["no binary", "POST", upgrade, { ...request, binaries: [null] }, "needs architecture"],
    ["an unknown node", "POST", upgrade, { ...request, without: ["n9"] }, 'no node "n9"'],
    [
      "only a binary for another architecture",
      "POST",
      upgrade,
      { ...request, binaries: [{ architecture: "s390x", sha256, sizeBytes }] },
      `no binary for ${architecture}, the architecture of n1`,
    ],
  ])("rejects %s, also from an administrator", async (_, method, path, body, message) => {
    expect(await ask(server, method, path, body)).toMatchObject({
      code: 400,
      body: { message: expect.stringContaining(message) },
    });
  });

  test("can be made to fail by a stolen node, but only in its own name and with plain text", async () => {
    // With n1 left out, the upgrade waits for the stolen node.
    expect((await ask(server, "PUT", uploadPath, content)).body).toEqual({ receivedBytes: sizeBytes });
    const { body } = await ask(server, "POST", upgrade, { ...request, without: ["n1"] });
    expect((await ask(server, "POST", upgrade, request)).code).toBe(409);
    const problem = `\x1b]0;title\x07${"x".repeat(100_000)}`;
    const report = { id: body.upgrade.id, name: "n1", runningBinary: "old", desiredBinary: "new", problem };
    expect((await fetchAs(cluster, stolen, upgradeReports, { method: "POST", body: { report } })).status).toBe(200);
    await eventually("the upgrade has failed", async () => (await status()).upgrade?.phase === "failed");
    expect((await status()).upgrade!.message).toMatch(/^stolen: {2}\]0;title x{490}; no node was changed$/);
  });

  test("restarts no node for a file that is not an executable", async () => {
    await ask(server, "PUT", uploadPath, content);
    expect((await ask(server, "POST", upgrade, { ...request, without: ["stolen"] })).code).toBe(201);
    await eventually("the upgrade has failed", async () => (await status()).upgrade?.phase === "failed");
    expect((await status()).upgrade!.message).toMatch(/^n1: the new binary does not run here: .*no node was changed$/);
    await eventually("the file is removed", async () => !existsSync(`${server.binary}.new-on-n1`));
    expect(server.output).not.toContain("upgrade: starting another binary");
  });

  test("lets an administrator upload a binary, start, inspect and abort", async () => {
    await cluster.acceptsFromAdministrator(uploadPath, { method: "PUT", body: content });
    await cluster.acceptsFromAdministrator(upgrade, { method: "POST", body: { ...request, without: ["n1"] } });
    await cluster.acceptsFromAdministrator(upgrade);
    await cluster.acceptsFromAdministrator(upgrade, { method: "DELETE" });
  });
});
