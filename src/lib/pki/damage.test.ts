import { expect, test } from "bun:test";
import { fingerprintOf, splitPem } from "./authority.ts";
import { createKey } from "./certificate.ts";
import { loadOrCreateClusterPki } from "./cluster-pki.ts";
import { findPkiDamage, isPkiFileValid } from "./damage.ts";

const load = (files: Map<string, string>) =>
  loadOrCreateClusterPki({
    directory: {
      path: "pki",
      has: (name) => files.has(name),
      read: (name) => files.get(name)!,
      write: (name, text) => void files.set(name, text),
      remove: (name) => void files.delete(name),
    },
    nodeName: "m1",
    apiServerNames: { dnsNames: ["m1"], ipAddresses: [] },
    kubeletAddresses: [],
    etcdAddresses: [],
    peer: undefined,
    nowMs: Date.now(),
  });

const intact = new Map<string, string>();
await load(intact);

function flipped(text: string, offset: number): string {
  const bytes = Buffer.from(text);
  bytes[offset]! ^= 1 << (offset % 8);
  return bytes.toString();
}

test("a new server's files are intact", () => expect(findPkiDamage(intact)).toEqual([]));

test.each([
  ["ca.key", intact.get("ca.key")!],
  ["ca.crt", intact.get("ca.crt")!],
  ["service-account.key", createKey().key + createKey().key],
])("a flipped bit anywhere in %s is detected, unless it changes nothing", (name, text) => {
  const meaningOf = (pem: string) => splitPem(pem).map(fingerprintOf);
  for (let offset = 0; offset < text.length; offset++) {
    const damaged = flipped(text, offset);
    if (isPkiFileValid(name, damaged)) expect(meaningOf(damaged)).toEqual(meaningOf(text));
  }
});

test("names each missing, mismatched and truncated file", () => {
  const files = new Map([...intact, ["ca.key", createKey().key], ["apiserver.crt", ""]]);
  files.delete("service-account.key");
  expect(findPkiDamage(files)).toEqual([
    { name: "service-account.key", reason: "missing", isReissuable: false },
    { name: "apiserver.crt", reason: "not a valid certificate", isReissuable: true },
    { name: "ca.key", reason: "not the key of ca.crt", isReissuable: false },
  ]);
});

test.each(["apiserver.key", "apiserver.crt"])("a server reissues a damaged %s", async (name) => {
  const files = new Map([...intact, [name, intact.get(name)!.slice(0, 100)]]);
  await load(files);
  expect(findPkiDamage(files)).toEqual([]);
  expect(files.get("ca.key")).toBe(intact.get("ca.key")!);
});
