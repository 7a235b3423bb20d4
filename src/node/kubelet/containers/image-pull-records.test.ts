import { expect, spyOn, test } from "bun:test";
import type { ImageStatus } from "#node/runtime/index.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { ImagePullRecords } from "./image-pull-records.ts";

const file = "/kubelet/private-images.json";
const everyone = ["anonymous", "ada", "bob"];

function setUp() {
  const host = createInMemoryKubeletHost();
  const cached = new Map<string, ImageStatus>();
  const images = { status: async (reference: string) => cached.get(reference), list: async () => [...cached.values()] };
  const restart = () => new ImagePullRecords({ host, images, file });
  const records = restart();
  const cache = (reference: string, id = reference, repoDigests = ["digest"]) => {
    cached.set(reference, { id, repoTags: [], repoDigests, sizeBytes: 1, pinned: false, user: "" });
    return id;
  };
  const pull = (reference: string, secrets: string[], id?: string) =>
    records.record(reference, secrets, async () => cache(reference, id));
  /** Returns who may use an image, and checks that a restart would not change that. */
  const usersOf = async (id: string) => {
    const users: string[] = [];
    for (const user of everyone) {
      const secrets = user === "anonymous" ? [] : ["unrelated", user];
      const mayUse = await records.mayUse(id, secrets);
      expect(await restart().mayUse(id, secrets)).toBe(mayUse);
      if (mayUse) users.push(user);
    }
    return users;
  };
  return { host, cached, records, restart, cache, pull, usersOf };
}

test("an image is restricted to the pull secrets that pulled it, until an anonymous pull succeeds", async () => {
  const { pull, usersOf } = setUp();
  await pull("app", ["ada"]);
  await pull("public", []);
  expect([await usersOf("app"), await usersOf("public")]).toEqual([["ada"], everyone]);
  await pull("app", ["bob"]);
  expect(await usersOf("app")).toEqual(["ada", "bob"]);
  await pull("app", []);
  expect(await usersOf("app")).toEqual(everyone);
});

test("a pull with a secret leaves a public image public, but restricts a new image under the same tag", async () => {
  const { pull, usersOf, host } = setUp();
  await pull("app", [], "v1");
  expect(host.files.has(file)).toBe(false);
  await pull("app", ["ada"], "v1");
  expect(await usersOf("v1")).toEqual(everyone);
  await pull("app", ["ada"], "v2");
  expect(await usersOf("v2")).toEqual(["ada"]);
});

test.each([[["bob"]], [[]]])("a failed pull with the secrets %j grants no image access", async (secrets) => {
  const { pull, records, host } = setUp();
  await pull("app", ["ada"]);
  await expect(records.record("app", secrets, () => Promise.reject(new Error("denied")))).rejects.toThrow("denied");
  expect(await records.mayUse("app", secrets)).toBe(false);
  expect(JSON.parse(host.files.get(file)!)).toEqual({ secrets: { app: ["ada"] }, pulling: [] });
});

test("no pod may use an image until its pull is recorded", async () => {
  const { records, cache, usersOf } = setUp();
  cache("public");
  await records.record("slow", ["bob"], async () => {
    await records.record("app", ["ada"], async () => {
      cache("app");
      expect([await usersOf("app"), await usersOf("public")]).toEqual([[], everyone]);
      return "app";
    });
    expect(await usersOf(cache("slow"))).toEqual([]);
    return "slow";
  });
  expect([await usersOf("app"), await usersOf("slow")]).toEqual([["ada"], ["bob"]]);
});

test("with a corrupt pull record file, all images from registries must be pulled again", async () => {
  const { host, cache, usersOf } = setUp();
  cache("pulled");
  cache("loaded", "loaded", []);
  await host.writeFile(file, "{", 0o600);
  expect([await usersOf("pulled"), await usersOf("loaded")]).toEqual([[], everyone]);
});

test("a read error denies image access, and the next call retries", async () => {
  const { host, records, cache } = setUp();
  spyOn(host, "readFile").mockRejectedValueOnce(new Error("I/O error"));
  await expect(records.mayUse(cache("app"), [])).rejects.toThrow("I/O error");
  expect(await records.mayUse("app", [])).toBe(true);
});

test("the pull record file keeps only cached images, with their 100 most recent secrets", async () => {
  const { host, cached, pull, restart } = setUp();
  const secrets = Array.from({ length: 100 }, (_, at) => `secret-${at}`);
  await pull("removed", ["ada"]);
  await pull("public", []);
  await pull("app", secrets);
  cached.delete("removed");
  await restart().record("app", ["ada", "secret-0"], async () => "app");
  expect(JSON.parse(host.files.get(file)!)).toEqual({
    secrets: { app: ["ada", ...secrets.slice(0, 99)] },
    pulling: [],
  });
});
