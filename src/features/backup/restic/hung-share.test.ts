import { expect, test } from "bun:test";
import { closeSync, existsSync, openSync } from "node:fs";
import { mount, unmount } from "#lib/linux/io.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { listRepository } from "./rest-server.ts";

const noFuse = !existsSync("/dev/fuse") && "this machine has no /dev/fuse";

test.skipIf(cannotRun(noRoot, noFuse))("repositories on a hung network share do not block local ones", async () => {
  const share = testDirectory();
  using stack = new DisposableStack();
  stack.defer(() => void unmount(share));
  // No daemon reads the requests, so every call blocks until the device is closed.
  const device = stack.adopt(openSync("/dev/fuse", "r+"), closeSync);
  mount({ source: "test", target: share, type: "fuse", data: `fd=${device},rootmode=40000,user_id=0,group_id=0` });
  void Promise.allSettled(Array.from({ length: 256 }, (_, index) => listRepository(`${share}/${index}`)));
  for (let round = 0; round < 3; round++) expect(await listRepository(testDirectory())).toEqual({ snapshotIds: [] });
});
