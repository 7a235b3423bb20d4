import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { unmountTree } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";
import { cannotRun, noBtrfs, noRoot } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { resetNode } from "./reset.ts";

test.skipIf(cannotRun(noRoot, noBtrfs))("a reset keeps the volumes of a pool that is still mounted", async () => {
  const dataDirectory = testDirectory();
  const script = `mkdir -p pki kubelet/pods/uid; touch pki/kubelet.key kubelet/pods/uid/file; cd kubelet
    truncate -s 200M pool.img; mkfs.btrfs -q pool.img; mkdir pool; mount -o loop pool.img pool
    mkdir pool/volumes; btrfs subvolume create pool/volumes/replicated.db; touch pool/volumes/replicated.db/table`;
  await using stack = new AsyncDisposableStack();
  stack.adopt(dataDirectory, unmountTree);
  await mustRun(["sh", "-ec", script], { cwd: dataDirectory });
  await resetNode({ dataDirectory, keepData: false });
  const files = ["pki/kubelet.key", "kubelet/pods/uid/file", "kubelet/pool/volumes/replicated.db/table"];
  expect(files.map((file) => existsSync(join(dataDirectory, file)))).toEqual([false, false, true]);
});
