import { expect, test } from "bun:test";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { loadProject } from "../api/index.ts";
import { localFiles } from "./local-files.ts";

test("an env file is not read through a symlink that a container could have planted", () => {
  const directory = testDirectory();
  mkdirSync(join(directory, "data"));
  writeFileSync(join(directory, "private"), "A=private");
  symlinkSync("../private", join(directory, "data/env"));
  const load = (mount: string) => {
    const path = join(directory, "compose.yaml");
    writeFileSync(
      path,
      JSON.stringify({ services: { web: { image: "web", env_file: "data/env", volumes: [mount] } } }),
    );
    return loadProject({ files: localFiles, paths: [path], directory, environment: {}, name: "a" }).project.services[
      "web"
    ]!.environment;
  };
  expect(() => load("./data:/data")).toThrow("which a container can write to");
  expect([load("./data:/data:ro"), load(".:/app")]).toEqual([{ A: "private" }, { A: "private" }]);
});
