import { expect, test } from "bun:test";
import type { LoadedProject } from "../api/index.ts";
import { buildArgs } from "./build-image.ts";

test("only Docker gets the images of cache_from", () => {
  const build = { context: "https://example.com/shop.git", cache_from: ["shop:latest"] };
  const wordsOf = (builder: string) =>
    buildArgs({ project: {} as LoadedProject["project"] }, build, { directory: "", builder }).join(" ");
  expect(["/usr/bin/docker", "podman", "buildah"].map(wordsOf)).toEqual([
    "--file Dockerfile --cache-from shop:latest https://example.com/shop.git",
    "--file Dockerfile https://example.com/shop.git",
    "--file Dockerfile https://example.com/shop.git",
  ]);
});
