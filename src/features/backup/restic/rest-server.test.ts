import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { sha256Hex } from "#lib/pki/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { listRepository, serveRepository } from "./rest-server.ts";
import type { RepositoryAccess } from "./types.ts";

const mib = 2 ** 20;
const content = "0123456789";
const id = sha256Hex(content);
const paths = ["config", ...["keys", "data", "index", "snapshots", "locks"].map((type) => `${type}/${id}`)];

async function start(reservedBytes?: number) {
  const directory = testDirectory();
  const diskReserves = reservedBytes ? [{ directory, bytes: reservedBytes, inodes: 0 }] : undefined;
  const send = (
    method: string,
    path: string,
    access: RepositoryAccess = "full",
    headers: Record<string, string> = { "Content-Length": "10" },
  ) =>
    serveRepository(
      new Request("http://node/", { method, headers, ...(method === "POST" && { body: content }) }),
      path,
      { directory, access, diskReserves },
    );
  const status = async (...args: Parameters<typeof send>) => (await send(...args)).status;
  expect(await status("POST", "")).toBe(200);
  return { directory, send, status };
}

test.each<[RepositoryAccess, string, string]>([
  ["read", "POST", ""],
  ["read", "DELETE", ""],
  ["append", "POST", "data index snapshots locks"],
  ["append", "DELETE", "locks"],
  ["full", "POST", "config keys data index snapshots locks"],
  ["full", "PUT", ""],
])("%s access may %s only: %p", async (access, method, types) => {
  const { status } = await start();
  for (const path of paths)
    expect([path, await status(method, path, access)]).toEqual([path, types.includes(path.split("/")[0]!) ? 200 : 403]);
});

test("serves only restic's own paths, and lets only full access create a repository", async () => {
  const { status } = await start();
  for (const path of ["../config", "config/x", `uploads/${id}`, "data/", `data/${id}0`])
    expect(await status("POST", path)).toBe(404);
  for (const path of ["", "config", "../"]) expect(await status("GET", path)).toBe(404);
  expect(await status("POST", "", "append")).toBe(403);
});

test("stores a file only under its digest, and never replaces the config", async () => {
  const { status, send, directory } = await start();
  expect(await status("POST", `data/${"0".repeat(64)}`)).toBe(400);
  expect([await status("POST", `data/${id}`), await status("POST", `data/${id}`)]).toEqual([200, 200]);
  expect([await status("POST", "config"), await status("POST", "config")]).toEqual([200, 403]);
  expect(fs.readFileSync(`${directory}/data/${id.slice(0, 2)}/${id}`, "utf8")).toBe(content);
  expect(fs.readdirSync(`${directory}/uploads`)).toEqual([]);

  const listing = await send("GET", "data/", "read");
  expect([listing.headers.get("Content-Type"), await listing.json()]).toEqual([
    "application/vnd.x.restic.rest.v2",
    [{ name: id, size: 10 }],
  ]);
  expect([await status("DELETE", `data/${id}`), await status("GET", `data/${id}`)]).toEqual([200, 404]);
});

test.each([
  ["GET", "", 200, "10", null, content],
  ["HEAD", "", 200, "10", null, ""],
  ["GET", "bytes=2-4", 206, "3", "bytes 2-4/10", "234"],
  ["GET", "bytes=8-", 206, "2", "bytes 8-9/10", "89"],
  ["GET", "bytes=8-99", 206, "2", "bytes 8-9/10", "89"],
  ["GET", "bytes=11-", 416, null, null, ""],
  ["GET", "bytes=1-2,4-5", 200, "10", null, content],
  ["GET", "kilobytes=1-2", 200, "10", null, content],
])("%s with the range %p responds with %d", async (method, Range, ...expected) => {
  const { send, directory } = await start();
  fs.writeFileSync(`${directory}/config`, content);
  const response = await send(method, "config", "read", { Range });
  expect<unknown>([
    response.status,
    response.headers.get("Content-Length"),
    response.headers.get("Content-Range"),
    await response.text(),
  ]).toEqual(expected);
});

test.each([
  ["locks", 4096],
  ["data", 256 * mib],
])("an upload to %s declares at most %d bytes", async (type, bytesMax) => {
  const { status } = await start();
  const upload = (bytes?: number) =>
    status("POST", `${type}/${id}`, "append", bytes ? { "Content-Length": String(bytes) } : {});
  expect([await upload(bytesMax), await upload(bytesMax + 1), await upload()]).toEqual([200, 413, 413]);
});

test("a response has at most 256 MiB", async () => {
  const { status, directory } = await start();
  await status("POST", "config");
  fs.truncateSync(`${directory}/config`, 256 * mib + 1);
  expect([await status("HEAD", "config"), await status("HEAD", "config", "read", { Range: "bytes=1-" })]).toEqual([
    416, 206,
  ]);
});

test("a repository has at most 1000 locks", async () => {
  const { status, directory } = await start();
  for (let index = 0; index < 999; index++) fs.writeFileSync(`${directory}/locks/${index}`, "");
  expect([await status("POST", `locks/${id}`), await status("POST", `locks/${id}`)]).toEqual([200, 507]);
});

test.each<[RepositoryAccess, string, number, number]>([
  ["append", "data", 201, 200],
  ["append", "data", 200, 507],
  ["append", "index", 200, 507],
  ["append", "locks", 1, 200],
  ["full", "data", 126, 200],
  ["full", "data", 125, 507],
  ["full", "index", 50, 200],
])("with 100 MiB reserved, %s access to %s with %d MiB free gets %d", async (access, type, bavail, expected) => {
  const { status } = await start(100 * mib);
  using _ = spyOn(fs, "statfsSync").mockReturnValue({
    type: 1,
    bsize: mib,
    blocks: 2_000,
    bavail,
    files: 1e6,
    ffree: 1e6,
  } as never);
  expect(await status("POST", `${type}/${id}`, access)).toBe(expected);
});

test.each([
  ["ENOSPC", 507],
  ["EDQUOT", 507],
  ["EIO", "Error: failed"],
])("an upload that fails with %s gives %p", async (code, expected) => {
  const { directory } = await start();
  const body = new ReadableStream({ pull: (stream) => stream.error(Object.assign(new Error("failed"), { code })) });
  const request = new Request("http://node/", { method: "POST", headers: { "Content-Length": "1" }, body });
  expect(
    await serveRepository(request, "config", { directory, access: "full" }).then(({ status }) => status, String),
  ).toBe(expected);
});

test("a new lock removes the uploads that are older than an hour", async () => {
  const { status, directory } = await start();
  fs.mkdirSync(`${directory}/uploads`);
  for (const minutes of [59, 61]) {
    fs.writeFileSync(`${directory}/uploads/${minutes}`, "");
    fs.utimesSync(`${directory}/uploads/${minutes}`, 0, Date.now() / 1000 - minutes * 60);
  }
  await status("POST", "config");
  expect(fs.readdirSync(`${directory}/uploads`)).toHaveLength(2);
  await status("POST", `locks/${id}`);
  expect(fs.readdirSync(`${directory}/uploads`)).toEqual(["59"]);
});

test.each(["config", "keys"])("a repository that loses its %s has no snapshots", async (name) => {
  const { status, directory } = await start();
  for (const path of paths) await status("POST", path);
  fs.writeFileSync(`${directory}/snapshots/${id}-tmp-1`, "");
  fs.symlinkSync("nowhere", `${directory}/index/${"0".repeat(64)}`);
  expect(await listRepository(directory)).toEqual({ snapshotIds: [id], dataFileCount: 2 });
  expect(await listRepository(`${directory}/config`)).toEqual({ snapshotIds: [] });
  fs.rmSync(`${directory}/${name}`, { recursive: true });
  expect(await listRepository(directory)).toEqual({ snapshotIds: [] });
});

test("an unreadable repository is not reported as empty", async () => {
  const path = `${testDirectory()}/loop`;
  fs.symlinkSync(path, path);
  await expect(listRepository(path)).rejects.toThrow("ELOOP");
});
