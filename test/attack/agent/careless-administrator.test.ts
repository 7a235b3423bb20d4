/** An administrator corrupts one node's certificates. The other nodes must be unaffected. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { removeDurablySync } from "#lib/base/io.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { cannotRun } from "../../support/skip.ts";
import { AttackedCluster } from "./attacked-cluster.ts";

function node(n: number): Cluster {
  const flags = ["--node-name", `n${n}`, "--runtime", "simulated", "--disable", "proxy,dns"];
  return new Cluster(flags, { bind: `127.0.0.${n}` });
}

describe.skipIf(cannotRun(skipReason))("a server with damaged PKI files", () => {
  const first = node(1);
  const second = node(2);
  const third = node(3);
  const pki = (file = "") => join(second.dataDirectory, "pki", file);
  const copy = join(testDirectory(), "pki");
  let cluster: AttackedCluster;

  beforeAll(async () => {
    await first.start();
    // Before the others join: a simulated pod would restart with the server that the tests stop.
    cluster = await AttackedCluster.of(first);
    const token = (await first.cli(["token", "create", "--uses", "2"])).stdout.trim();
    await second.join("127.0.0.1", token);
    await third.join("127.0.0.1", token);
  });
  afterAll(async () => {
    for (const each of [third, second, first]) await each[Symbol.asyncDispose]();
  });

  /** Checks that every server accepts tokens that the second server signs with the cluster's key. */
  async function expectOneCluster(): Promise<void> {
    const token = (await second.must(["create", "token", "default"])).trim();
    const answer = await cluster.fetch("/api", { headers: { authorization: `Bearer ${token}` } });
    expect(answer.status).toBe(200);
  }

  test("restores the files if they are deleted while it runs", async () => {
    const before = readFileSync(pki("ca.key"), "utf8");
    await cluster.besides(async () => {
      rmSync(pki(), { recursive: true });
      await eventually("they are there again", async () => readFileSync(pki("ca.key"), "utf8") === before, 120_000);
    });
    await expectOneCluster();
  });

  test.each([
    ["deletes a CA key and its mirror", () => removeDurablySync(pki("ca.key")), "lacks ca.key"],
    [
      "deletes the token signing key and its mirror",
      () => removeDurablySync(pki("service-account.key")),
      "lacks service-account.key",
    ],
    ["deletes all files", () => rmSync(pki(), { recursive: true }), "lacks ca.crt, ca.key"],
    ["swaps in another CA's key", () => cpSync(pki("peer-ca.key"), pki("ca.key")), "does not belong to ca.crt"],
    [
      "damages a certificate and its mirror",
      () => ["ca.crt", "ca.crt.mirror"].forEach((name) => writeFileSync(pki(name), "x")),
      "ca.crt",
    ],
  ])("refuses to start after an administrator %s", async (_, damage, message) => {
    await second.stop();
    cpSync(pki(), copy, { recursive: true });
    damage();
    await cluster.besides(async () => {
      await expect(second.join()).rejects.toThrow(message);
    });
    cpSync(copy, pki(), { recursive: true });
    await second.join();
    await expectOneCluster();
  });
});
