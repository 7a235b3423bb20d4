import { describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { cannotRun } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { buildIfChanged, type CachedBuild } from "./build-cache.ts";

/** Creates a repository that has been built once. */
async function createProject() {
  const root = testDirectory();
  const write = async (path: string, text: string) => {
    await Bun.write(join(root, path), text);
  };
  const compile = async () => {
    await write("dist/agent", "binary");
    await write("dist/sites/index.html", "page");
  };
  const build = (overrides: Partial<CachedBuild> = {}) =>
    buildIfChanged({ root, settings: 1, outputs: ["dist/agent", "dist/sites/**"], build: compile, ...overrides });

  Bun.spawnSync(["git", "init", root]);
  await write(".gitignore", ".cache/\ndist/\n");
  await write("a.ts", "1");
  await build();
  return { write, build, remove: (path: string) => rmSync(join(root, path), { recursive: true }) };
}

describe.skipIf(cannotRun(!Bun.which("git") && "git is not installed"))("a build", () => {
  test("is reused if only a test has changed, but not with other settings", async () => {
    const { write, build } = await createProject();
    await write("a.test.ts", "new");
    expect(await build({ build: () => Promise.reject(new Error("rebuilt")) })).toBe("reused");
    expect(await build({ settings: 2 })).toBe("built");
  });

  test.each(["a.ts", "new.md", "dist/agent", "dist/sites/index.html"])(
    "runs once after a write to %s",
    async (path) => {
      const { write, build } = await createProject();
      await write(path, "changed");
      expect([await build(), await build()]).toEqual(["built", "reused"]);
    },
  );

  test.each(["a.ts", "dist"])("runs again after %s is deleted", async (path) => {
    const { remove, build } = await createProject();
    remove(path);
    expect(await build()).toBe("built");
  });

  test("is not reused if a source was edited while it ran", async () => {
    const { write, build } = await createProject();
    await build({ settings: 2, build: () => write("a.ts", "2") });
    await write("a.ts", "1");
    expect(await build({ settings: 2 })).toBe("built");
  });

  test("always runs outside of a Git repository", async () => {
    const { remove, build } = await createProject();
    remove(".git");
    expect([await build(), await build()]).toEqual(["built", "built"]);
  });
});
