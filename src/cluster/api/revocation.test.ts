import { expect, test } from "bun:test";
import { workerGroup } from "#apiserver/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type NodeRecord, putNodeRecord } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { isNodeCertificateAccepted } from "./revocation.ts";

const keys = { kubelet: "kubelet-key", "kubelet-server": "server-key", proxy: "proxy-key", dns: "dns-key" };
const record: NodeRecord = {
  name: "w1",
  role: "worker",
  requestedRole: "worker",
  memberId: 0,
  peerAddress: "",
  address: "192.0.2.1",
  endpoint: "",
  apiPort: 6443,
  etcdAddress: "",
  zone: "",
  isEligible: false,
};

test("a certificate with a joined node's name must have that node's key, with or without the worker group", async () => {
  const storage = createMemoryStorage(createFakeWorld());
  await putNodeRecord(storage, { ...record, keys });
  await putNodeRecord(storage, { ...record, name: "m1", role: "server" });
  const ask = (name: string, publicKey: string, ...more: readonly string[]) =>
    isNodeCertificateAccepted(storage, {
      username: `system:node:${name}`,
      groups: ["system:nodes", ...more],
      publicKey,
    });
  expect(await ask("w1", "kubelet-key", workerGroup("w1"))).toBe(true);
  expect(await ask("w1", "other-key", workerGroup("w1"))).toBe(false);
  expect(await ask("w1", "other-key")).toBe(false);
  expect(await ask("m1", "any-key")).toBe(false);
  expect(await ask("gone", "kubelet-key", workerGroup("gone"))).toBe(false);
  // The API server knows the keys of kubelets that have not joined.
  expect(await ask("upstream", "any-key")).toBeUndefined();
  expect(
    isNodeCertificateAccepted(storage, { username: "ada", groups: ["dev"], publicKey: "any-key" }),
  ).toBeUndefined();
});
