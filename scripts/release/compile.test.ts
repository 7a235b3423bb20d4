import { expect, test } from "bun:test";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { checkPrebuilt } from "./compile.ts";

test("a prebuilt binary must contain the release's commit, key and image name", async () => {
  const commit = (await run(["git", "rev-parse", "HEAD"])).stdout.trim() || "unknown";
  const release = { publicKey: "MCowBQYDK2Vw", image: "registry.example/kubun:1.2.3" };
  const check = async (...constants: string[]) => {
    const path = join(testDirectory(), "agent");
    await Bun.write(path, constants.join("\0"));
    await checkPrebuilt(path, release);
  };
  await check(commit, release.publicKey, release.image);
  await expect(check(release.publicKey, release.image)).rejects.toThrow("not built with the commit");
  await expect(check(commit, release.image)).rejects.toThrow("not built with the key");
  await expect(check(commit, release.publicKey)).rejects.toThrow("not built with the image");
});
