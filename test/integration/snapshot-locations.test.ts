/** Directory and S3 snapshot locations must never overwrite a snapshot, and must explain their failures. */
import { describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openSnapshotLocation, writeFileDurably } from "#store/cluster-snapshot/index.ts";
import { serveS3 } from "../e2e/s3-server.ts";
import { testDirectory } from "../support/test-directory.ts";

const root = testDirectory();
const bytes = (text: string) => Buffer.from(text);
const newFile = () => join(mkdtempSync(join(root, "f")), "a.db");
const filesBeside = (path: string) => readdirSync(join(path, "..")).sort();

describe("a snapshot file", () => {
  test("is overwritten only on request, and only by a complete snapshot", async () => {
    const path = newFile();
    writeFileSync(path, "old");
    writeFileSync(`${path}.tmp`, "mine");
    await expect(writeFileDurably(path, [bytes("new")])).rejects.toThrow("pass --force");
    function* untilFull() {
      yield bytes("n");
      writeFileSync("/dev/full", "ew");
    }
    await expect(writeFileDurably(path, untilFull(), { mayReplace: true })).rejects.toThrow("its disk is full");
    expect(readFileSync(path, "utf8")).toBe("old");
    await writeFileDurably(path, [bytes("new")], { mayReplace: true });
    expect([readFileSync(path, "utf8"), filesBeside(path)]).toEqual(["new", ["a.db", "a.db.tmp"]]);
  });

  test("that appears during the write is not overwritten", async () => {
    const path = newFile();
    function* racing() {
      writeFileSync(path, "other");
      yield bytes("new");
    }
    await expect(writeFileDurably(path, racing())).rejects.toThrow("exists");
    expect([readFileSync(path, "utf8"), filesBeside(path)]).toEqual(["other", ["a.db"]]);
  });

  test("that is a link is never replaced", async () => {
    const path = newFile();
    symlinkSync("/dev/null", path);
    await expect(writeFileDurably(path, [], { mayReplace: true })).rejects.toThrow("name a regular file");
  });
});

describe("an S3 store", () => {
  const source = newFile();
  writeFileSync(source, "new");
  const keys = { accessKeyId: "backup-key", secretAccessKey: "secret" };

  test("does not overwrite an existing snapshot", async () => {
    using s3 = serveS3();
    s3.objects.set("b/x/a.db", bytes("older"));
    const location = openSnapshotLocation("s3://b/x", { ...keys, endpoint: s3.endpoint });
    await expect(location.put("a.db", source)).rejects.toThrow("has a file a.db already");
    await location.put("a", source);
    expect([await location.sizeOf("a.db"), await location.sizeOf("a")]).toEqual([5, 3]);
  });

  test("that answers everything with a page has not stored the snapshot", async () => {
    using page = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("<html>Sign in</html>") });
    const location = openSnapshotLocation("s3://b/x", { ...keys, endpoint: page.url.origin });
    await expect(location.put("a.db", source)).rejects.toThrow("does not answer as S3 does");
    await expect(location.list()).rejects.toThrow("does not answer as S3 does");
  });

  /** Lists nothing, and answers other requests with `answer`. */
  const serveEmptyBucket = (answer: (request: Request) => Response) =>
    Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: (request) =>
        request.method === "GET"
          ? new Response("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
          : answer(request),
    });

  test("that accepts a snapshot and does not list it has not stored it", async () => {
    using server = serveEmptyBucket(() => new Response(null, { headers: { etag: '"x"' } }));
    const location = openSnapshotLocation("s3://b/x", { ...keys, endpoint: server.url.origin });
    await expect(location.put("a.db", source)).rejects.toThrow("has not stored it");
  });

  test("cannot redirect a snapshot to another origin", async () => {
    using other = serveS3();
    using server = serveEmptyBucket(() => Response.redirect(`${other.endpoint}/b/a.db`, 307));
    const location = openSnapshotLocation("s3://b/x", { ...keys, endpoint: server.url.origin });
    await expect(location.put("a.db", source)).rejects.toThrow("status 307");
    expect(other.counts.size).toBe(0);
  });

  test("that accepts a deletion and keeps the snapshot has not deleted it", async () => {
    using s3 = serveS3();
    s3.objects.set("b/x/a.db", bytes("kept"));
    s3.objects.delete = () => true;
    const location = openSnapshotLocation("s3://b/x", { ...keys, endpoint: s3.endpoint });
    await expect(location.remove("a.db")).rejects.toThrow("still has a.db");
  });

  test("reports the cause of a failure", async () => {
    using s3 = serveS3();
    using other = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("<html>", { status: 502 }) });
    for (const [settings, cause] of [
      [{ ...keys, endpoint: "http://127.0.0.1:9" }, "at http://127.0.0.1:9 is unreachable"],
      [{ ...keys, endpoint: "http://no-such-host.invalid" }, "is unreachable"],
      [
        { ...keys, endpoint: s3.endpoint, accessKeyId: "expired" },
        "rejects the credentials, or they lack permission (AccessDenied",
      ],
      [{ ...keys, endpoint: other.url.origin }, "does not answer as S3 does"],
      [{ endpoint: s3.endpoint }, "AWS_ACCESS_KEY_ID"],
    ] as const) {
      const message = await openSnapshotLocation("s3://b/x", settings)
        .put("a.db", source)
        .catch((error: Error) => error.message);
      expect(message).toContain(cause);
      expect(message).not.toContain("unexpected error");
    }
  });
});
