/** Rotates a running cluster's CAs without losing a write, while a server dies midway. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { issueCertificate } from "#lib/pki/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, run, skipReason } from "./harness.ts";
import { testDirectory } from "../support/test-directory.ts";

function node(n: number): Cluster {
  const flags = ["--node-name", `n${n}`, "--runtime", "simulated", "--disable", "proxy,dns"];
  return new Cluster(flags, { bind: `127.0.0.${n}` });
}

interface List {
  readonly certificates: readonly { readonly node: string; readonly name: string; readonly daysLeft: number }[];
  readonly replacements: readonly { readonly authority: string; readonly step: string }[];
}

describe.skipIf(cannotRun(skipReason))("certificates of a running cluster", () => {
  const first = node(1);
  const second = node(2);
  const third = node(3);
  const worker = node(4);
  const nodes = [first, second, third, worker];
  const read = (of: Cluster, file: string) => readFileSync(join(of.dataDirectory, "pki", file), "utf8");
  const list = async (of = first): Promise<List> => {
    const { stdout, stderr } = await of.cli(["certs", "show", "--all", "-o", "json"]);
    if (stdout === "") throw new Error(stderr);
    return JSON.parse(stdout) as List;
  };

  beforeAll(async () => {
    await first.start();
    const token = async (...flags: string[]) => (await first.cli(["token", "create", ...flags])).stdout.trim();
    const secret = await token("--uses", "2");
    await second.join("127.0.0.1", secret);
    await third.join("127.0.0.1", secret);
    await worker.join("127.0.0.1", await token("--role", "worker"));
  });
  afterAll(async () => {
    for (const each of nodes) await each[Symbol.asyncDispose]();
  });

  test("are listed for all nodes, with the matching exit code", async () => {
    await eventually("all nodes have reported", async () => {
      return new Set((await list()).certificates.map((each) => each.node)).size === 4;
    });
    const found = await list();
    expect(found.certificates.every(({ daysLeft }) => daysLeft === 364 || daysLeft === 365)).toBe(true);
    expect((await first.cli(["certs", "show", "--all"])).code).toBe(0);
    expect((await first.cli(["certs", "show", "--within", "400d", "--data-dir", worker.dataDirectory])).code).toBe(1);
  });

  test("are accepted with the CA for browsers, which vouches for no other name", async () => {
    const caFile = join(testDirectory(), "ca.crt");
    const forged = join(testDirectory(), "forged.crt");
    const curl = (n: number) =>
      run(["curl", "-sS", "--noproxy", "*", "--cacert", caFile, `https://127.0.0.${n}:6443/livez`]);
    await eventually("every server is accepted", async () => {
      await Bun.write(caFile, (await first.cli(["certs", "api-ca", "--data-dir", first.dataDirectory])).stdout);
      for (const n of [1, 2, 3]) expect(await curl(n)).toMatchObject({ code: 0 });
      return true;
    });
    const authority = { certificate: read(first, "ca.crt"), key: read(first, "ca.key") };
    for (const names of [
      { dnsNames: ["www.example.com"] },
      { ipAddresses: ["192.0.2.1"] },
      { ipAddresses: ["2001:db8::1"] },
    ]) {
      const issued = await issueCertificate(authority, {
        commonName: "x",
        usages: ["server"],
        nowMs: Date.now(),
        validDays: 1,
        ...names,
      });
      await Bun.write(forged, issued.certificate);
      expect((await run(["openssl", "verify", "-CAfile", caFile, forged])).stderr).toContain(
        "permitted subtree violation",
      );
    }
  });

  test("are renewed on demand for one node without a server restart", async () => {
    const { pid } = first.agent!;
    const before = read(first, "peer.crt");
    const rotated = await first.cli(["certs", "rotate", "--data-dir", first.dataDirectory]);
    expect([rotated.code, rotated.stderr]).toEqual([0, ""]);
    expect(read(first, "peer.crt")).not.toBe(before);
    expect([first.agent!.pid, first.output.match(/is ready/g)?.length]).toEqual([pid, 1]);
    await first.must(["create", "configmap", "after-renewal"]);
  });

  test("are all signed by new CAs, while clients keep working and a server dies", async () => {
    const old = { ca: read(first, "ca.crt"), peer: read(first, "peer-ca.crt"), kubeconfig: `${first.kubeconfig}.old` };
    copyFileSync(first.kubeconfig, old.kubeconfig);
    const written: string[] = [];
    let isOver = false;
    const failures: string[] = [];
    const writer = (async () => {
      for (let n = 0; !isOver; n++) {
        const made = await second.kubectl(["create", "configmap", `c-${n}`, "--kubeconfig", old.kubeconfig]);
        if (made.code === 0) written.push(`configmap/c-${n}`);
        else failures.push(made.stderr);
      }
    })();
    const started = await first.cli(["certs", "rotate", "--ca", "all", "--overlap", "30s", "--no-wait"]);
    expect([started.code, started.stdout]).toEqual([0, expect.stringContaining("peer-ca is being replaced")]);
    await eventually(
      "a step is taken",
      async () => (await list()).replacements.some(({ step }) => step === "sign"),
      60_000,
    );
    await third.crash();
    await third.join();
    await eventually(
      "the new authority of the API signs",
      async () => (await list()).replacements.some(({ authority, step }) => authority === "ca" && step === "sign"),
      60_000,
    );
    isOver = true;
    await writer;
    expect(failures).toEqual([]);
    expect(written.length).toBeGreaterThan(0);
    await eventually(
      "the command is accepted",
      async () => (await first.cli(["certs", "rotate", "--finish"])).code === 0,
    );
    expect((await list()).replacements).toEqual([]);

    for (const each of nodes) {
      const trusted = read(each, "ca.crt");
      expect(trusted).not.toBe(old.ca);
      expect(trusted.match(/BEGIN CERTIFICATE/g)).toHaveLength(1);
    }
    expect(read(third, "peer-ca.crt")).not.toContain(old.peer);
    const present = await third.must(["get", "configmaps", "-o", "name"]);
    for (const name of written) expect(present).toContain(`${name}\n`);
    expect((await first.kubectl(["get", "nodes", "--kubeconfig", old.kubeconfig])).stderr).toMatch(
      /Unauthorized|provide credentials|Username/,
    );
    const published = await first.must(["get", "configmap", "kube-root-ca.crt", "-o", "jsonpath={.data.ca\\.crt}"]);
    expect(new X509Certificate(published).raw).toEqual(new X509Certificate(read(first, "ca.crt")).raw);
    await eventually(
      "all nodes are ready",
      async () => (await first.must(["get", "nodes"])).match(/ Ready/g)?.length === 4,
    );
  });
});
