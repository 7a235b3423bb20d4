import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage, type Storage } from "#store/mvcc/index.ts";
import { kubeletKeysStoreKey } from "../registry/keys.ts";
import { createClientCertificateCheck } from "./client-certificates.ts";

const storage = createMemoryStorage(createFakeWorld());
await storage.txn({
  compare: [],
  success: [{ type: "put", key: kubeletKeysStoreKey("n1"), value: Buffer.from('["known"]') }],
  failure: [],
});
const kubelet = (node: string, key: string) => ({
  username: `system:node:${node}`,
  groups: ["system:nodes"],
  publicKey: `-----BEGIN PUBLIC KEY-----\n${key}\n-----END PUBLIC KEY-----\n`,
});
const jane = { username: "jane", groups: [], publicKey: "key" };

test.each([
  ["n1", "known", undefined, true],
  ["n1", "other", undefined, false],
  ["n2", "known", undefined, false],
  ["n1", "known", false, false],
  ["n1", "other", true, true],
])("node %s with key %p and membership check result %p is accepted: %p", async (node, key, asMember, isAccepted) => {
  expect(await createClientCertificateCheck(storage, async () => asMember)(kubelet(node, key))).toBe(isAccepted);
});

test("non-node users are accepted unless a member record revokes them", async () => {
  expect(createClientCertificateCheck(storage, undefined)(jane)).toBeUndefined();
  expect(
    createClientCertificateCheck(storage, undefined)({ ...kubelet("n2", ""), publicKey: undefined }),
  ).toBeUndefined();
  expect(await createClientCertificateCheck(storage, async () => undefined)(jane)).toBe(true);
  expect(await createClientCertificateCheck(storage, async () => false)(jane)).toBe(false);
});

test("a known key is accepted on a stale replica, and without a quorum", async () => {
  const stale: Storage["range"] = (request) =>
    storage.range(request.serializable ? { ...request, revision: 1 } : request);
  const isolated: Storage["range"] = (request) =>
    request.serializable ? storage.range(request) : Promise.reject(new Error("no quorum"));
  for (const range of [stale, isolated])
    expect(await createClientCertificateCheck({ range } as Storage, undefined)(kubelet("n1", "known"))).toBe(true);
});
