import { expect, test } from "bun:test";
import { join, resolve } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { createStorageHost } from "./storage-host.ts";

test("pods that start together prepare their shared volume one at a time", async () => {
  const root = testDirectory();
  const failIfConcurrent = ["flock", "--nonblock", join(root, "lock")];
  const agent = [process.execPath, resolve(import.meta.dir, "../../../../../cmd/agent/main.ts")];
  const host = createStorageHost([...failIfConcurrent, ...agent]);
  const prepare = () => host.prepareLocal(join(root, "volumes/files"), { sizeBytes: 0, mayCreate: true });
  expect(await Promise.all([prepare(), prepare()])).toEqual([{ isNew: true }, { isNew: false }]);
});
