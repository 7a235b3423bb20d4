/** Runs the real restic against a directory and against `rest-server.ts`. */
import { describe, expect, onTestFinished, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { damages } from "#test/support/damage.ts";
import { cannotRun } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { serveRepository } from "./rest-server.ts";
import { createRestic, findRestic } from "./runner.ts";
import type { RepositoryAccess } from "./types.ts";

const options = { host: "m1", tags: ["a=b"] };
const { signal } = new AbortController();

/** The basic auth password selects the access level. */
function start() {
  const directory = testDirectory();
  const root = join(directory, "repository");
  const serve = (request: Request, access: RepositoryAccess) =>
    serveRepository(request, new URL(request.url).pathname.slice(1), { directory: root, access });
  const server = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: (request) =>
      serve(
        request,
        atob(request.headers.get("authorization")!.slice("Basic ".length)).split(":")[1] as RepositoryAccess,
      ),
  });
  onTestFinished(() => server.stop(true));
  const restic = createRestic({ directory: join(directory, "work") });
  const open = (access: RepositoryAccess, password = "secret") => {
    const credentials = { RESTIC_REST_USERNAME: "kubun", RESTIC_REST_PASSWORD: access };
    return restic.open({ url: `rest:${server.url}`, label: "it", password: btoa(password), credentials }, signal);
  };
  const ask = async (access: RepositoryAccess, method: string, path: string, body?: string) => {
    const headers = { "Content-Length": String(body?.length ?? 0) };
    return (await serve(new Request(`http://node/${path}`, { method, headers, body }), access)).status;
  };
  return { directory, root, open, ask };
}

describe.skipIf(cannotRun(findRestic() ? undefined : "restic is not installed"))("restic", () => {
  test("saves, restores, checks and forgets through the server, and classifies each failure", async () => {
    const { directory, open } = start();
    await expect(open("full").keyDigest()).rejects.toMatchObject({ reason: "NoRepository" });
    await open("full").init();
    await expect(open("append", "other").keyDigest()).rejects.toMatchObject({ reason: "WrongPassword" });
    await open("full").addPassword(btoa("other"));
    expect(await open("read", "other").keyDigest()).toBe(await open("read").keyDigest());
    mkdirSync(join(directory, "volume"));
    writeFileSync(join(directory, "volume/file"), "text");
    const { snapshotId, sizeBytes } = await open("append", "other").saveDirectory(join(directory, "volume"), options);
    mkdirSync(join(directory, "back/volume"), { recursive: true });
    await open("read").restore(snapshotId, join(directory, "back/volume"));
    expect([sizeBytes, readFileSync(join(directory, "back/volume/file"), "utf8")]).toEqual([4, "text"]);

    async function* failing() {
      yield new Uint8Array(1_000_000);
      throw new Error("the source has failed");
    }
    await expect(open("append").saveStream("part", failing, options)).rejects.toThrow("the source has failed");
    expect(await open("read").snapshots()).toMatchObject([{ tags: options.tags }]);
    await open("read").check();
    await open("full").forget([snapshotId]);
    expect([await open("read").snapshots(), readdirSync(join(directory, "work/runs"))]).toEqual([[], []]);
  });

  test("saves again after a power cut has left zeros in its cache", async () => {
    const directory = testDirectory();
    const volume = testDirectory();
    const repository = { url: testDirectory(), label: "it", password: btoa("secret"), credentials: {} };
    const boot = () => createRestic({ directory }).open(repository, signal);
    writeFileSync(join(volume, "file"), "text");
    await boot().init();
    await boot().saveDirectory(volume, options);
    const indexes = [...new Bun.Glob("cache/*/index/*/*").scanSync({ cwd: directory, absolute: true })];
    expect(indexes).not.toBeEmpty();
    for (const path of indexes) writeFileSync(path, readFileSync(path).fill(0));
    expect(await boot().saveDirectory(volume, options)).toMatchObject({ sizeBytes: 4 });
  });

  test("a damaged cache is not taken for a damaged repository", async () => {
    const directory = testDirectory();
    const volume = testDirectory();
    const repository = { url: testDirectory(), label: "it", password: btoa("secret"), credentials: {} };
    const restic = createRestic({ directory }).open(repository, signal);
    writeFileSync(join(volume, "file"), "text");
    await restic.init();
    const { snapshotId } = await restic.saveDirectory(volume, options);
    const damageCache = () => {
      const cached = [...new Bun.Glob("cache/*/*/*/*").scanSync({ cwd: directory, absolute: true })];
      expect(cached).not.toBeEmpty();
      for (const path of cached) damages.flipped(path);
    };

    damageCache();
    expect(await restic.isComplete(snapshotId)).toBe(true);
    const save = () => restic.saveDirectory(volume, options);
    expect(await Promise.all([save(), save()])).toMatchObject([{ sizeBytes: 4 }, { sizeBytes: 4 }]);
    damageCache();
    expect(await restic.snapshots(() => expect.unreachable())).toHaveLength(3);
  });
});

test("an append-only client can delete or replace only locks, and a read-only client changes nothing", async () => {
  const { root, ask } = start();
  const name = createHash("sha256").update("data").digest("hex");
  expect([
    await ask("append", "POST", ""),
    await ask("full", "POST", ""),
    await ask("full", "POST", "config", "first"),
  ]).toEqual([403, 200, 200]);
  const tried = async (access: RepositoryAccess, type: string) => [
    await ask(access, "POST", `${type}/${name}`, "data"),
    await ask(access, "DELETE", `${type}/${name}`),
  ];
  for (const type of ["data", "index", "snapshots"]) expect(await tried("append", type)).toEqual([200, 403]);
  expect([await tried("append", "keys"), await tried("append", "locks"), await tried("read", "locks")]).toEqual([
    [403, 403],
    [200, 200],
    [403, 403],
  ]);
  expect([
    await ask("append", "POST", `index/${name}`, "fake"),
    await ask("append", "POST", "config", "fake"),
    await ask("full", "POST", "config", "fake"),
    await ask("append", "DELETE", "config"),
    await ask("full", "GET", "data/..%2f..%2fsecret"),
  ]).toEqual([400, 403, 403, 403, 404]);
  expect(["config", `index/${name}`].map((path) => readFileSync(join(root, path), "utf8"))).toEqual(["first", "data"]);
  expect(readdirSync(join(root, "uploads"))).toEqual([]);
});
