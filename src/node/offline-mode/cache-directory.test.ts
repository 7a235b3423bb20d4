import { expect, test } from "bun:test";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, truncateSync } from "node:fs";
import { temporaryDirectory } from "#lib/base/io.ts";
import { CacheDirectory } from "./cache-directory.ts";

const file = { owner: "cluster/node", name: "kubelet" };
const content = new TextEncoder().encode("a password");
const directoryIn = (path: string) => new CacheDirectory({ offline: `${path}/offline`, offlineKey: `${path}/key` });

test("a cache file is encrypted, and can be read only if it is intact and its name and owner match", async () => {
  using root = temporaryDirectory("kubun-cache-");
  const path = `${root.path}/offline/kubelet`;
  await directoryIn(root.path).write(file, content);
  const directory = directoryIn(root.path);
  expect(await directory.read(file)).toEqual(content);
  expect(readFileSync(path, "latin1")).not.toContain("password");
  await expect(directory.read({ ...file, owner: "other/node" })).rejects.toThrow("another node");
  copyFileSync(path, `${root.path}/offline/ingress`);
  await expect(directory.read({ ...file, name: "ingress" })).rejects.toThrow("damaged");
  truncateSync(path, 30);
  await expect(directory.read(file)).rejects.toThrow("damaged");
  await directory.destroy();
  expect(readdirSync(root.path)).toEqual([]);
});

test("a failed write leaves no stale file", async () => {
  using root = temporaryDirectory("kubun-cache-");
  const directory = directoryIn(root.path);
  await directory.write(file, content);
  mkdirSync(`${root.path}/offline/kubelet.new`);
  await expect(directory.write(file, content)).rejects.toThrow("kubelet.new");
  expect(await directory.read(file)).toBeUndefined();
});
