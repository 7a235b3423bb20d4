import { expect, test } from "bun:test";
import type { LoadedProject } from "../api/index.ts";
import { buildArgs, builderEnvironmentOf } from "./build-image.ts";
import { loadTestProject } from "../api/test-project.ts";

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

test("the builder receives no stored variable, unless a secret names it", () => {
  const stored = { LD_PRELOAD: "evil.so", TOKEN: "t" };
  const file = "services: {web: {build: {secrets: [token]}}}\nsecrets: {token: {environment: TOKEN}}";
  const loaded = loadTestProject(file, {}, { environment: stored, origins: { shell: {}, local: {}, stored } });
  expect(builderEnvironmentOf(loaded)).toEqual({ COMPOSE_PROJECT_NAME: "shop", TOKEN: "t" });
});
