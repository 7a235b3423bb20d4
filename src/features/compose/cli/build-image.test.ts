import { expect, test } from "bun:test";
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
