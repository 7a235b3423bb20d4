/** Snapshots in a real S3 server. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openSnapshotLocation } from "#store/cluster-snapshot/index.ts";
import { cannotRun, noCondaPackage } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { s3Keys, startMinio } from "./programs.ts";

const retention = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
  <Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`;

test.skipIf(cannotRun(noCondaPackage("minio-server")))(
  "snapshots go to a bucket with Object Lock, and come back",
  async () => {
    await using minio = await startMinio();
    await minio.request(`${minio.origin}/locked`, {
      method: "PUT",
      headers: { "x-amz-bucket-object-lock-enabled": "true" },
    });
    await minio.request(`${minio.origin}/locked?object-lock`, { method: "PUT", body: retention });
    // AWS refuses an upload to such a bucket without a checksum (PutObject in its API reference). MinIO only verifies it.
    using aws = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { method, headers, url } = request;
        if (method === "PUT" && !headers.has("content-md5"))
          return new Response("<Error><Code>InvalidRequest</Code></Error>", { status: 400 });
        const body = method === "GET" ? null : await request.bytes();
        return fetch(url.replace(new URL(url).origin, minio.origin), {
          method,
          headers,
          body,
          proxy: false,
          decompress: false,
        });
      },
    });
    const open = (target: string, settings = {}) =>
      openSnapshotLocation(target, { ...s3Keys, endpoint: aws.url.origin, ...settings });
    const location = open("s3://locked/a b+é&(1)");
    const path = join(testDirectory(), "snapshot");
    for (const [name, sizeBytes] of [
      ["large.db", 20_000_000],
      ["small.db", 10],
    ] as const) {
      const bytes = randomBytes(sizeBytes);
      writeFileSync(path, bytes);
      await location.put(name, path);
      expect(bytes.equals(await location.read(name, (file) => file.read(0, file.sizeBytes)))).toBe(true);
    }
    await location.remove("large.db");
    expect(await location.list()).toEqual([{ name: "small.db", sizeBytes: 10 }]);

    await expect(open("s3://missing").put("a.db", path)).rejects.toThrow("has no such bucket");
    await expect(open("s3://locked", { secretAccessKey: "wrong" }).list()).rejects.toThrow("SignatureDoesNotMatch");
    await expect(location.read("large.db", async () => 0)).rejects.toThrow("has no such file");
  },
);
