/** Installs the working tree with npm in each documented way, and uses the result without the sources. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, readdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gitSkipReason } from "#scripts/other-versions.ts";
import { mustRun, run, type RunOptions } from "#scripts/run.ts";
import { cachedTool, npmCacheDirectory } from "#scripts/tools.ts";
import { pages } from "../docs/pages.ts";
import { runPageCommands } from "../docs/reader.ts";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { skipReason } from "./harness.ts";
import { noSystemd, SystemdMachine } from "./systemd-machine.ts";

const examples = pages
  .find(({ file }) => file === "README.md")!
  .blocks.filter(({ text }) => /agent join|application\/yaml/.test(text));

describe.skipIf(cannotRun(skipReason, gitSkipReason(), noSystemd))("an installation with npm", () => {
  const repository = testDirectory();
  const url = `git+file://${repository}`;
  const cache = testDirectory();
  const machine = new SystemdMachine();
  let commit: string;

  /** All four ways share one build script, so only the long run compiles ahead of time for each. */
  const optionsFor = (cwd: string, isAot: boolean = isLongRun): RunOptions => ({
    cwd,
    env: { npm_config_cache: cache, npm_config_offline: "true", KUBUN_BUILD: isAot ? "" : "bytecode" },
  });

  beforeAll(async () => {
    cpSync(npmCacheDirectory(), cache, { recursive: true });
    await mustRun(["git", "init", "--bare", repository]);
    const git = ["git", `--git-dir=${repository}`, "--work-tree=.", "-c", "user.name=t", "-c", "user.email=t@t.test"];
    await mustRun([...git, "add", "--all"]);
    await mustRun([...git, "commit", "--no-gpg-sign", "--message=test"]);
    commit = (await mustRun([...git, "rev-parse", "--short=12", "HEAD"])).trim();
    await machine.boot();
  });
  afterAll(() => machine[Symbol.asyncDispose]());

  /** `bin` is the directory in which npm has linked the commands. */
  async function expectWorkingCommands(bin: string, isAot: boolean = isLongRun): Promise<void> {
    const agent = join(bin, "agent");
    for (const command of [agent, join(bin, "kubun")]) expect(await machine.must(command, "version")).toContain(commit);
    const binary = realpathSync(agent);
    // Only an AOT build keeps this prefix of embedded files; see embeddedAssetPath.
    expect(readFileSync(binary).includes("/$bunfs/root/dist/sites")).toBe(isAot);
    expect(Number.parseInt(await mustRun(["du", "-sm", dirname(bin)]))).toBeLessThan(Bun.file(binary).size / 1e6 + 5);

    expect(examples).toHaveLength(2);
    await runPageCommands(examples, {
      programs: { agent, busybox: cachedTool("busybox")! },
      standIn: new Uint8Array(),
    });

    await machine.must(agent, "install", "--no-check", "--bind", "127.0.0.1");
    await machine.must("cmp", binary, "/usr/local/bin/agent");
    expect(await machine.must("kubun", "get", "namespaces")).toContain("kube-system");
    await machine.must("agent", "uninstall", "--yes");
  }

  describe("globally", () => {
    const prefix = testDirectory();

    test("from the Git URL gives a binary that is compiled ahead of time", async () => {
      await mustRun(["npm", "install", "-g", "--install-links", "--prefix", prefix, url], optionsFor(prefix, true));
      await expectWorkingCommands(join(prefix, "bin"), true);
    });

    test("in /usr/local leaves npm's links to npm, and upgrades the node", async () => {
      const agent = "/usr/local/bin/agent";
      const next = join(testDirectory(), "agent");
      cpSync(realpathSync(join(prefix, "bin/agent")), next);
      await machine.must("ln", "-s", next, agent);
      await machine.must(agent, "install", "--no-check", "--bind", "127.0.0.1");

      // As npm does, replace the file instead of writing to it.
      await mustRun(["sh", "-c", '{ cat "$0"; echo next; } > "$0.new"; chmod +x "$0.new"; mv "$0.new" "$0"', next]);
      await eventually("the node is ready", () => machine.must(agent, "upgrade", agent, "--dry-run"), 120_000, 250);
      await machine.must(agent, "upgrade", agent, "--yes", "--min-healthy-time=0s", "--timeout=4m");
      await machine.must("cmp", next, "/usr/local/sbin/agent");

      await machine.must("rm", agent);
      await machine.must("systemctl", "restart", "kubun");
      await machine.must("agent", "uninstall", "--yes");
      expect((await machine.run("test", "-e", "/usr/local/sbin/agent")).code).toBe(1);
    });
  });

  test("into a project from the Git URL works", async () => {
    const project = newProject();
    await mustRun(["npm", "install", url], optionsFor(project));
    await expectWorkingCommands(join(project, "node_modules/.bin"));
  });

  test("by npx from the Git URL works", async () => {
    const npx = (...words: string[]) => run(["npx", "--yes", "--package", url, ...words], optionsFor(testDirectory()));
    expect(await npx("agent", "version")).toMatchObject({ code: 0, stdout: expect.stringContaining(commit) });
    await expectWorkingCommands(join(cache, "_npx", readdirSync(join(cache, "_npx"))[0]!, "node_modules/.bin"));
  });

  test("from the tarball of npm pack works, even if the sources have no Git history", async () => {
    const sources = testDirectory();
    await mustRun(["sh", "-c", 'git --git-dir="$0" archive HEAD | tar -x', repository], { cwd: sources });
    await mustRun(["npm", "install"], optionsFor(sources));
    expect(readdirSync(sources)).not.toContain("dist");
    const destination = testDirectory();
    const name = await mustRun(["npm", "pack", "--silent", "--pack-destination", destination], optionsFor(sources));
    const tarball = join(destination, name.trim());
    rmSync(sources, { recursive: true });

    const project = newProject();
    await mustRun(["npm", "install", tarball], optionsFor(project));
    await expectWorkingCommands(join(project, "node_modules/.bin"));

    const withoutScripts = newProject();
    await mustRun(["npm", "install", "--ignore-scripts", tarball], optionsFor(withoutScripts));
    const version = () => run([join(withoutScripts, "node_modules/.bin/agent"), "version"]);
    expect((await version()).stdout).toContain(commit);
    const binaries = join(withoutScripts, "node_modules/kubun/dist/npm");
    renameSync(join(binaries, readdirSync(binaries)[0]!), join(binaries, "Darwin-arm64"));
    expect(await version()).toMatchObject({ code: 1, stderr: expect.stringContaining("built for Darwin-arm64") });
  });

  test("from the Git URL with --ignore-scripts gives a command that says what to do", async () => {
    const prefix = testDirectory();
    const install = ["npm", "install", "-g", "--install-links", "--ignore-scripts", "--prefix", prefix, url];
    await mustRun(install, optionsFor(prefix));
    expect(await run([join(prefix, "bin/agent")])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("--ignore-scripts=false"),
    });
  });
});

function newProject(): string {
  const directory = testDirectory();
  writeFileSync(join(directory, "package.json"), "{}");
  return directory;
}
