import { expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { createKey, isValidFor } from "./certificate.ts";
import { loadOrCreateClusterPki } from "./cluster-pki.ts";
import { openPkiDirectory } from "./directory.ts";

const directory = testDirectory();

const nowMs = Date.UTC(2026, 10, 22);
const dayMs = 86_400_000;
const options = {
  directory: openPkiDirectory(directory),
  nodeName: "one",
  apiServerNames: { dnsNames: ["kubernetes.default.svc", "one"], ipAddresses: ["10.43.0.1", "127.0.0.1"] },
  etcdAddresses: ["127.0.0.1"],
  peer: { commonName: "member:7", organizations: ["c"], dnsNames: ["member"], usages: ["server", "client"] as const },
  kubeletAddresses: ["127.0.0.1"],
  nowMs,
};

test("the PKI is created once, loaded afterwards, and private on disk", async () => {
  const made = await loadOrCreateClusterPki(options);
  const loaded = await loadOrCreateClusterPki(options);
  expect(loaded).toEqual(made);
  for (const file of readdirSync(directory)) {
    expect({ file, mode: statSync(join(directory, file)).mode & 0o777 }).toEqual({ file, mode: 0o600 });
  }
});

test("the admin is a member of system:masters and was signed by the cluster CA", async () => {
  const pki = await loadOrCreateClusterPki(options);
  const admin = new X509Certificate(pki.admin.certificate);
  expect(admin.subject.split("\n")).toEqual(["O=system:masters", "CN=kubernetes-admin"]);
  expect(admin.verify(new X509Certificate(pki.ca.certificate).publicKey)).toBe(true);
  expect(admin.verify(new X509Certificate(pki.kubeletCa.certificate).publicKey)).toBe(false);
});

test("certificates remain usable if the clock was ahead or behind at first start", async () => {
  for (const wrongMs of [2 * dayMs, nowMs + 3000 * dayMs]) {
    const own = { ...options, directory: openPkiDirectory(join(directory, String(wrongMs))) };
    const before = await loadOrCreateClusterPki({ ...own, nowMs: wrongMs });
    const after = await loadOrCreateClusterPki(own);
    expect(after.ca).toEqual(before.ca);
    expect(after.peer).not.toEqual(before.peer);
    for (const pair of [before.ca, before.peer!]) {
      expect(isValidFor(pair.certificate, { nowMs: wrongMs, marginDays: 300 })).toBe(true);
    }
    for (const pair of [after.ca, after.peer!, after.admin, after.apiServer]) {
      expect(isValidFor(pair.certificate, { nowMs, marginDays: 300 })).toBe(true);
    }
  }
});

test("a leaf certificate is reissued when a SAN is missing or it expires soon; the CA is kept", async () => {
  const before = await loadOrCreateClusterPki(options);
  const renamed = await loadOrCreateClusterPki({
    ...options,
    apiServerNames: { dnsNames: ["two"], ipAddresses: ["127.0.0.2"] },
  });
  expect(renamed.ca).toEqual(before.ca);
  expect(renamed.apiServer).not.toEqual(before.apiServer);
  expect(new X509Certificate(renamed.apiServer.certificate).checkIP("127.0.0.2")).toBe("127.0.0.2");

  const later = await loadOrCreateClusterPki({ ...options, nowMs: nowMs + 320 * dayMs });
  expect(later.admin).not.toEqual(before.admin);
  expect(later.tokenKeys).toEqual(before.tokenKeys);
});

test("a server in a cluster does not regenerate missing CAs", async () => {
  const own = { ...options, directory: openPkiDirectory(join(directory, "gone")), isInCluster: true };
  await loadOrCreateClusterPki({ ...own, isInCluster: false });
  for (const file of ["ca.key", "service-account.key"]) rmSync(join(own.directory.path, file));
  await expect(loadOrCreateClusterPki(own)).rejects.toThrow("lacks ca.key, service-account.key; copy them");
});

test("the PKI recovers from a crash between writing a key and its certificate", async () => {
  const own = { ...options, directory: openPkiDirectory(join(directory, "crash")) };
  const before = await loadOrCreateClusterPki(own);
  writeFileSync(join(own.directory.path, "peer.key"), createKey().key);
  const after = await loadOrCreateClusterPki(own);
  expect(after.peer).not.toEqual(before.peer);
  expect(new X509Certificate(after.peer!.certificate).checkPrivateKey(createPrivateKey(after.peer!.key))).toBe(true);
});
