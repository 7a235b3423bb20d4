import { expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "#lib/base/io.ts";
import { KeptLayerStore } from "./kept-layers.ts";

const image = `sha256:${"a".repeat(64)}`;

test("a layer passes only to a successor with the same scope, name and image, once it is idle", async () => {
  using directory = temporaryDirectory("kubun-layers-");
  let isInUse = false;
  const store = new KeptLayerStore(directory.path, () => isInUse);
  const own = { scope: "team/shop/web", predecessors: ["../old", "old"] };
  const hasFile = (id: string): boolean => existsSync(join(store.pathOf(id), "file"));
  const old = store.claim("old", "web", image, own);
  writeFileSync(join(store.pathOf(old), "file"), "");

  expect(hasFile(store.claim("a", "web", image, { ...own, scope: "other/shop/web" }))).toBe(false);
  expect(hasFile(store.claim("b", "other", image, own))).toBe(false);
  expect(hasFile(store.claim("c", "web", `sha256:${"b".repeat(64)}`, own))).toBe(false);
  expect(hasFile(store.claim("d", "web", image, { ...own, predecessors: [] }))).toBe(false);
  isInUse = true;
  expect(() => store.claim("new", "web", image, own)).toThrow("still runs");
  await store.remove(old);
  isInUse = false;
  expect(hasFile(store.claim("new", "web", image, own))).toBe(true);
  expect(hasFile(store.claim("second", "web", image, own))).toBe(false);
});

test("only layers are removed", async () => {
  using directory = temporaryDirectory("kubun-layers-");
  const store = new KeptLayerStore(directory.path, () => false);
  const id = store.claim("old", "web", image, { scope: "", predecessors: [] });
  for (const name of ["foreign", "foreign.removed", `${id}.1.removed`]) mkdirSync(store.pathOf(name));
  expect(store.list()).toEqual([{ id, podUid: "old", imageId: image, isInUse: false }]);
  await Promise.all([store.remove(id), store.remove("foreign")]);
  await store.finishRemovals();
  expect(readdirSync(directory.path).toSorted()).toEqual(["foreign", "foreign.removed"]);
});
