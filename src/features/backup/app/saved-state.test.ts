import { expect, test } from "bun:test";
import { localVolumeAnnotations, localVolumeDriver } from "#api/index.ts";
import { generateEncryptionKey, keyFingerprint } from "#apiserver/encryption/ciphers.ts";
import { KeyRing } from "#apiserver/encryption/key-ring.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { sha256Hex } from "#lib/pki/index.ts";
import { fileEntry, writeTar } from "#lib/tar/index.ts";
import { planClusterSnapshot } from "#store/cluster-snapshot/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { createSnapshotFiles } from "#test/support/snapshot-files.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { findOmittedImages, openSavedState, type SavedStateOptions } from "./saved-state.ts";

type Contents = Record<string, string | Uint8Array>;

const intactFiles = await createSnapshotFiles();
const seed = generateEncryptionKey();
const ring = new KeyRing(async () => undefined);
ring.set({ keys: [{ name: keyFingerprint(seed), seed }], writeKey: keyFingerprint(seed) });
const secretKey = "/registry/secrets/shop/db";
const secret = ring.encrypt(Buffer.from("{}"), secretKey);
const otherKeys = { "encryption.keys": generateEncryptionKey().toBase64() };

/** `changes` replaces store keys, files in the store's snapshot, and files beside it. */
async function open(changes: Contents, purpose: SavedStateOptions["purpose"] = "verification") {
  const storage = createMemoryStorage(createFakeWorld());
  const files = new Map(intactFiles);
  for (const [key, content] of Object.entries({ [secretKey]: secret, ...changes })) {
    const value = Buffer.from(content);
    if (files.has(key)) files.set(key, value);
    if (key.startsWith("/")) await storage.txn({ compare: [], success: [{ type: "put", key, value }], failure: [] });
  }
  const { file } = await planClusterSnapshot({
    storage,
    files,
    info: { clusterId: "c", nodeName: "m1", time: "", version: "" },
  });
  const pages = Buffer.concat(Array.from(file.chunks(), (chunk) => Buffer.from(chunk)));
  const state: Contents = {
    "cluster.db": Buffer.concat([pages, new Bun.CryptoHasher("sha256").update(pages).digest()]),
    "encryption.keys": seed.toBase64(),
    "backup.json": JSON.stringify({ status: { volumes: [{ name: "saved" }], skipped: [{ source: "skipped" }] } }),
    ...changes,
  };
  async function* read(path: string) {
    yield Buffer.from(state[path.replace("state/", "")]!);
  }
  return openSavedState({ read, directory: testDirectory(), purpose });
}

test.each<[string, Contents]>([
  ["pki/ca.key is not a valid private key", { "pki/ca.key": "x" }],
  ["pki/ca.key is not the key of ca.crt", { "pki/ca.key": intactFiles.get("pki/apiserver.key")! }],
  ["node.json is damaged", { "node.json": "{" }],
  ["cluster.db cannot be used", { "cluster.db": "x" }],
  ["backup.json is damaged", { "backup.json": "" }],
  ["encryption.keys is damaged", { "encryption.keys": "x" }],
  ["encryption.keys does not decrypt secrets/shop/db,", otherKeys],
  ["encryption.keys does not decrypt secrets/shop/copy,", { "/registry/secrets/shop/copy": secret }],
])("a verification and a restore both report that %s", async (message, changes) => {
  for (const purpose of ["verification", "restore"] as const)
    await expect(open(changes, purpose)).rejects.toMatchObject({
      name: "UnusableBackupError",
      message: expect.stringContaining(message),
    });
});

test("a key that the server reissues may be damaged", async () => {
  expect((await open({ "pki/apiserver.key": "x" })).omissions).toEqual([]);
});

test("only a restore keeps the values in memory", async () => {
  expect((await open({})).store.kvs[0]!.value).toHaveLength(0);
  expect((await open({}, "restore")).store.kvs[0]!.value).toHaveLength(secret.length);
});

test("names the objects that need other keys", async () => {
  const { omissions } = await open(
    { ...otherKeys, "/registry/secrets/a/b": "k8s:enc:aescbc:v1:k:x" },
    "partialRestore",
  );
  expect(omissions).toEqual([
    "the key for secrets/shop/db",
    "your EncryptionConfiguration, which decrypts secrets/a/b",
  ]);
});

test("names the used volumes that are neither saved nor skipped", async () => {
  const volumes = ["saved", "skipped", "unused", "x", "y"].map((name) => {
    const annotations = name === "unused" ? {} : { [localVolumeAnnotations.used]: "now" };
    return [
      `/registry/persistentvolumes/${name}`,
      JSON.stringify({ metadata: { name, annotations }, spec: { csi: { driver: localVolumeDriver } } }),
    ];
  });
  expect((await open(Object.fromEntries(volumes))).omissions).toEqual(["the volume x", "the volume y"]);
});

test("looks for each image in the archive, and checks its blobs", async () => {
  const images = ["a", "b"].map((reference) => [
    `/registry/kubun.dev/clusterimages/${reference}`,
    JSON.stringify({ spec: { reference, id: `sha256:${sha256Hex(reference)}` } }),
  ]);
  const { store } = await open(Object.fromEntries(images));
  const archiveOf = (content: string) =>
    writeTar([fileEntry(`blobs/sha256/${sha256Hex("a")}`, 0o644, Buffer.from(content))]);
  expect(await findOmittedImages(store, undefined)).toEqual(["the image a", "the image b"]);
  expect(await findOmittedImages(store, archiveOf("a"))).toEqual(["the image b"]);
  await expect(findOmittedImages(store, archiveOf("x"))).rejects.toThrow("images.tar is damaged");
});
