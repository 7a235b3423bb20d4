import { expect, test } from "bun:test";
import { mkdirSync, rmdirSync } from "node:fs";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createCa, issueCertificate, parseCa } from "#lib/pki/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { encodeRecord } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { CredentialRegistry } from "./credential-registry.ts";
import { type CredentialOrigin, credentialPrefix, credentialRecordsMax, credentialStatusOf } from "./records.ts";

async function newCa(nowMs: number) {
  const { certificate, key } = await createCa({ commonName: "ca", nowMs, validDays: 9 });
  return parseCa(certificate, key)!;
}

async function start() {
  const world = createFakeWorld();
  const nowMs = world.clock.now();
  const storage = createMemoryStorage(world);
  const path = `${testDirectory()}/revocations.json`;
  const pki = { ca: await newCa(nowMs) };
  const registry = new CredentialRegistry({ world, storage, pki, revocations: new RevocationList(path) });
  await registry.start();
  const issue = async (origin: Partial<CredentialOrigin> = {}, requester?: string) => {
    const { certificate } = await issueCertificate(pki.ca, {
      commonName: "jane",
      usages: ["client"],
      nowMs,
      validDays: 1,
    });
    return registry.record(
      certificate,
      { source: "user-add", issuedBy: "lead", createdMs: nowMs, ...origin },
      requester,
    );
  };
  return { world, storage, path, pki, registry, issue };
}

test("limits the number of credentials per requester, and CA rotation resets the count", async () => {
  const { world, storage, pki, registry, issue } = await start();
  const first = await issue();
  for (let index = 1; index < credentialRecordsMax.perRequester; index++) {
    const value = encodeRecord({ ...first, digest: String(index) });
    await storage.txn({
      compare: [],
      success: [{ type: "put", key: `${credentialPrefix}${index}`, value }],
      failure: [],
    });
  }
  await expect(issue()).rejects.toThrow("2000 per requester");
  await issue({ issuedBy: "other" });
  await issue({ source: "kubeconfig" });
  pki.ca = await newCa(world.clock.now());
  expect(credentialStatusOf(first, registry.validity())).toBe("invalid");
  expect([await issue()]).toEqual([...(await registry.list())]);
});

test("issues nothing to a requester that was revoked after its request began", async () => {
  const { registry, issue } = await start();
  const requester = await issue();
  await issue({}, requester.digest);
  await registry.revoke([requester]);
  await expect(issue({}, requester.digest)).rejects.toThrow("was revoked");
});

test("enforces a revocation that it cannot save, and reports that until a retry succeeds", async () => {
  const { world, path, registry, issue } = await start();
  const record = await issue();
  mkdirSync(path);
  await registry.revoke([record]);
  await world.settle();
  expect([registry.isRevoked(record.digest), registry.failure]).toEqual([true, expect.stringContaining("EISDIR")]);
  rmdirSync(path);
  await world.advance(10_000);
  expect([new RevocationList(path).has(record.digest), registry.failure]).toEqual([true, undefined]);
});

test("a revocation list drops only expired entries, and only when it is long", () => {
  const list = new RevocationList(`${testDirectory()}/revocations.json`);
  list.add([{ digest: "expired", notAfterMs: 1 }], 2);
  expect(list.has("expired")).toBe(true);
  list.add(
    Array.from({ length: 10_001 }, (_, index) => ({ digest: String(index), notAfterMs: 3 })),
    2,
  );
  expect([list.has("expired"), list.entries.length]).toEqual([false, 10_001]);
});
