// Installs the pinned dependencies when they are missing or older than the lock file. Runs on plain Node, before Bun is installed.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const [major] = process.versions.node.split(".");
if (Number(major) < 26) {
  console.error(`kubun needs Node 26 or newer to install itself; this is ${process.version}.`);
  process.exit(1);
}

const lock = readFileSync(join(root, "package-lock.json"), "utf8");
const patch = readFileSync(join(root, "scripts", "patches", "js-yaml.patch"), "utf8");
const stamp = join(root, "node_modules", ".kubun-lock");
const installed = existsSync(stamp) && readFileSync(stamp, "utf8") === lock + patch;
if (!installed) {
  console.log("Installing dependencies (npm install) …");
  // The patch applies only to an unpatched copy.
  rmSync(join(root, "node_modules", "js-yaml"), { recursive: true, force: true });
  // Not `npm ci`, which fails if the registry mirror lacks another platform's optional package.
  const args = ["install", "--no-save", "--no-fund", "--no-audit", "--loglevel=error"];
  // When npm installs or packs kubun, this npm inherits that one's settings. `npm_package_resolved` would start a build.
  args.push("--global=false", "--location=project", "--dry-run=false", "--include=dev", "--include=optional");
  const env = { ...process.env, npm_package_resolved: undefined, npm_config_allow_scripts: undefined };
  const result = spawnSync("npm", args, { cwd: root, env, stdio: "inherit", shell: process.platform === "win32" });
  if (result.status !== 0) {
    console.error("npm install failed. Check that this machine reaches an npm registry, then try again.");
    process.exit(result.status ?? 1);
  }
  const { applyPatch } = await import("diff");
  const parser = join(root, "node_modules", "js-yaml", "dist", "js-yaml.mjs");
  const patched = applyPatch(readFileSync(parser, "utf8"), patch);
  if (patched === false) {
    console.error("scripts/patches/js-yaml.patch does not apply to this version of js-yaml. Update the patch.");
    process.exit(1);
  }
  writeFileSync(parser, patched);
  writeFileSync(stamp, lock + patch);
}

// Where a C++ compiler is installed, npm builds two optional add-ons for the SSH client of dockerode. Every binary would embed them, even
// one for another platform, and would leave them in /tmp. The client works without them.
for (const path of ["cpu-features", "ssh2/lib/protocol/crypto/build"])
  rmSync(join(root, "node_modules", path), { recursive: true, force: true });
