import { expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld, writeMirror } from "#lib/base/io.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { destroyCriRuntime } from "./cri-runtime.ts";

test("a reset names the file to delete if the runtime is gone, and that file's mirror does not bring it back", async () => {
  const directory = testDirectory();
  const path = join(directory, "cri.json");
  const text = JSON.stringify({ socketPath: join(directory, "absent.sock"), cni: {} });
  writeFileSync(path, text);
  writeMirror(path, text);
  const destroy = () => destroyCriRuntime(createSystemWorld({ level: "error" }), directory);

  await expect(destroy()).rejects.toThrow(`delete ${path}`);
  rmSync(path);
  await destroy();
});
