/** Checks the release packages with users' package managers. Small stand-ins replace the real binaries. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { debianSkipReason } from "#scripts/debian.ts";
import { builtGoModule } from "#scripts/go-binaries.ts";
import { findSbomComponents, formatNotices } from "#scripts/release/components.ts";
import { makeReleaseImage } from "#scripts/release/image.ts";
import { makeLibraryPackage } from "#scripts/release/library-package.ts";
import { makeLinuxPackages } from "#scripts/release/linux-packages.ts";
import { makeNpmPackages } from "#scripts/release/npm-packages.ts";
import { noticesName, type ReleasePlan } from "#scripts/release/plan.ts";
import { platforms, binaryNameOf } from "#scripts/release/platforms.ts";
import { mustRun, run } from "#scripts/run.ts";
import { architecture } from "#app/index.ts";
import { cannotRun, noRoot } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const slowMs = 300_000;
const missing = (binary: string) => !Bun.which(binary) && `${binary} is not installed`;

/** Each program prints its platform and its arguments. With the argument `wait`, it waits for SIGTERM. */
function planRelease(): ReleasePlan {
  const directory = testDirectory();
  for (const platform of platforms) {
    const script = `#!/bin/sh\ntrap 'exit 7' TERM\nprintf '[%s]' ${platform.name} "$@"\n[ "$1" != wait ] || for _ in $(seq 600); do sleep 0.1; done\nexit 3\n`;
    writeFileSync(join(directory, binaryNameOf(platform)), script, { mode: 0o755 });
  }
  writeFileSync(join(directory, noticesName), "notices\n");
  const names = { version: "1.2.3", image: "registry.example/kubun:1.2.3", publicKey: "", repository: undefined };
  return { ...names, platforms, directory, work: testDirectory(), time: new Date("2027-01-01") };
}

test("the license notices list every library in the binary, and no test tool", () => {
  const components = findSbomComponents();
  const names = components.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(["bun", "hono", "preact", "@codemirror/view", "docker-modem"]));
  expect(names).not.toContain("fast-check");
  const notices = formatNotices(components);
  for (const text of [readFileSync("node_modules/hono/LICENSE", "utf8").trim(), "JavaScriptCore"])
    expect(notices).toContain(text);
});

test(
  "the library package contains its bundles, types and license notices",
  async () => {
    const plan = planRelease();
    await makeLibraryPackage(plan);
    const names = (await mustRun(["tar", "-tzf", join(plan.directory, "kubun-cluster-1.2.3.tgz")])).split("\n");
    const expected = [
      "node.js",
      "browser.js",
      "globals.node.js",
      "globals.browser.js",
      "types/lab/library/types.d.ts",
      noticesName,
    ];
    expect(names).toEqual(expect.arrayContaining(expected.map((name) => `package/${name}`)));
  },
  slowMs,
);

describe("the npm packages", () => {
  const plan = planRelease();
  const manifests = new Map<string, Record<string, unknown>>();
  const downloads: string[] = [];
  const registry = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      const name = decodeURIComponent(new URL(url).pathname.slice(1));
      if (name.endsWith(".tgz")) {
        downloads.push(name);
        return new Response(Bun.file(join(plan.directory, name)));
      }
      const manifest = manifests.get(name);
      if (!manifest) return new Response(null, { status: 404 });
      return Response.json({ name, "dist-tags": { latest: plan.version }, versions: { [plan.version]: manifest } });
    },
  });
  afterAll(() => registry.stop(true));

  beforeAll(async () => {
    await makeNpmPackages(plan);
    for (const file of readdirSync(plan.directory).filter((each) => each.endsWith(".tgz"))) {
      const manifest = JSON.parse(await mustRun(["tar", "-xzOf", join(plan.directory, file), "package/package.json"]));
      manifests.set(manifest.name, { ...manifest, dist: { tarball: `${registry.url}${file}` } });
    }
  }, slowMs);

  /** Returns the directory that contains the installed commands. */
  async function install(command: readonly string[]): Promise<string> {
    const cwd = testDirectory();
    writeFileSync(join(cwd, "package.json"), "{}");
    const env = { npm_config_cache: testDirectory(), BUN_INSTALL_CACHE_DIR: testDirectory(), no_proxy: "127.0.0.1" };
    downloads.length = 0;
    await mustRun([...command, "--ignore-scripts", `--registry=${registry.url}`, "kubun"], { cwd, env });
    return join(cwd, "node_modules/.bin");
  }

  test.each([
    ["npm", ["npm", "install", "--no-audit"]],
    ["Bun", [process.execPath, "add"]],
  ])("install one binary under two names with %s", async (_, command) => {
    const bin = await install(command);
    expect(downloads.toSorted()).toEqual(["kubun-1.2.3.tgz", `kubun-linux-${process.arch}-1.2.3.tgz`]);
    for (const name of ["agent", "kubun"])
      expect(await run([join(bin, name), "a b", ""])).toEqual({
        code: 3,
        stdout: `[linux-${architecture}][a b][]`,
        stderr: "",
      });
  });

  test("forward signals, even where Node.js cannot exec", async () => {
    const launcher = join(await install(["npm", "install", "--no-audit"]), "agent");
    for (const flags of [[], ["--import", "data:text/javascript,process.execve=undefined"]]) {
      const child = Bun.spawn(["node", ...flags, launcher, "wait"], { stdin: "ignore" });
      await child.stdout.getReader().read();
      child.kill("SIGTERM");
      expect(await child.exited).toBe(7);
    }
  });

  test("print instructions if the binary is not installed", async () => {
    const bin = await install(["npm", "install", "--no-audit", "--omit=optional"]);
    expect(await run([join(bin, "agent")])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("without --omit=optional"),
    });
  });
});

const noNfpm = !builtGoModule("nfpm") && "nfpm is not built";

test.skipIf(cannotRun(noNfpm, missing("rpm")))(
  "the .deb and .rpm packages contain the binary for their architecture",
  async () => {
    const plan = planRelease();
    await makeLinuxPackages(plan);
    const root = testDirectory();
    await mustRun(["dpkg", "-x", join(plan.directory, "kubun_1.2.3_arm64.deb"), root]);
    expect((await run([join(root, "usr/bin/kubun")])).stdout).toBe("[linux-arm64]");
    const query = [
      "rpm",
      "-qp",
      "--qf",
      "%{ARCH}[ %{FILENAMES}=%{FILEDIGESTS}]",
      join(plan.directory, "kubun-1.2.3-1.x86_64.rpm"),
    ];
    const sum = Bun.SHA256.hash(readFileSync(join(plan.directory, "agent-linux-amd64")), "hex");
    expect(await mustRun(query)).toStartWith(`x86_64 /usr/bin/agent=${sum} /usr/bin/kubun=`);
  },
);

test.skipIf(cannotRun(noRoot, debianSkipReason(), missing("skopeo")))(
  "the image has both architectures, and a binary that needs glibc runs in it",
  async () => {
    const plan = planRelease();
    copyFileSync(process.execPath, join(plan.directory, `agent-linux-${architecture}`));
    await makeReleaseImage(plan);
    const archive = `oci-archive:${join(plan.directory, "kubun-1.2.3-image.tar")}`;
    const machines = { amd64: "x86_64", arm64: "aarch64" };
    for (const [arch, machine] of Object.entries(machines)) {
      const copy = testDirectory();
      const root = testDirectory();
      await mustRun(["skopeo", "--insecure-policy", "--override-arch", arch, "copy", archive, `dir:${copy}`]);
      const { layers } = JSON.parse(readFileSync(join(copy, "manifest.json"), "utf8")) as {
        layers: { digest: string }[];
      };
      for (const { digest } of layers) await mustRun(["tar", "-xzf", join(copy, digest.split(":")[1]!), "-C", root]);
      expect(readdirSync(join(root, "lib"))).toContain(`${machine}-linux-gnu`);
      expect(readFileSync(join(root, "var/lib/dpkg/status.d/libc6"), "utf8")).toContain(`Architecture: ${arch}`);
      if (arch !== architecture) continue;
      mkdirSync(join(root, "proc"));
      const start = ["unshare", "--root", root, "--mount-proc", "--pid", "--fork", "/usr/bin/agent", "--version"];
      expect(await mustRun(start)).toBe(`${Bun.version}\n`);
    }
  },
  slowMs,
);
