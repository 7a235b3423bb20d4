import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "#lib/base/io.ts";
import type { LoadedProject } from "../api/index.ts";
import { buildArgs } from "./build-image.ts";

test("cache_from images are passed only to the Docker builder", () => {
  const build = { context: "https://example.com/shop.git", cache_from: ["shop:latest"] };
  const wordsOf = (builder: string) =>
    buildArgs({ project: {} as LoadedProject["project"] }, build, { directory: "", builder }).join(" ");
  expect(["/usr/bin/docker", "podman", "buildah"].map(wordsOf)).toEqual([
    "--file Dockerfile --cache-from shop:latest https://example.com/shop.git",
    "--file Dockerfile https://example.com/shop.git",
    "--file Dockerfile https://example.com/shop.git",
  ]);
});

test.each([
  [{ docker: 0, buildah: 0 }, "docker"],
  [{ docker: 1, buildah: 0 }, "buildah"],
  [{ docker: 1 }, "docker"],
])("with programs that exit with %j, the builder is %s", async (exitCodes, expected) => {
  using directory = temporaryDirectory("kubun-builders-");
  for (const [name, code] of Object.entries(exitCodes))
    writeFileSync(join(directory.path, name), `#!/bin/sh\nexit ${code}\n`, { mode: 0o755 });
  const script = `console.log(await (await import("./build-image.ts")).findBuilder())`;
  const child = Bun.spawn([process.execPath, "-e", script], { cwd: import.meta.dir, env: { PATH: directory.path } });
  expect(await child.stdout.text()).toBe(`${expected}\n`);
});
