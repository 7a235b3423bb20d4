// Makes this repository installable with npm. `prepare` builds the binary into the package, and `postinstall` makes it
// the package's command. This file runs on Node.js, before any dependency is installed.
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { machine, type } from "node:os";
import { join } from "node:path";

/** Must match the path in the script `agent`. */
const binaries = `dist/npm/${type()}-${machine()}`;

if (process.env.npm_lifecycle_event === "postinstall") replaceCommand();
else if (isPacking()) build();

/** npm also runs `prepare` after `npm install` in a checkout, but then without `npm_package_resolved`. */
function isPacking() {
  const { npm_package_resolved, _PACOTE_NO_PREPARE_, INIT_CWD } = process.env;
  // Before npm packs a Git dependency, it starts a second npm in the clone. That one inherits --global, and so packs
  // the clone too, for an installation that the first npm then overwrites.
  const isSecondNpm = _PACOTE_NO_PREPARE_ !== undefined && INIT_CWD === process.cwd();
  return Boolean(npm_package_resolved) && !isSecondNpm;
}

function build() {
  const { platform, arch } = process;
  const isMusl = platform === "linux" && !process.report.getReport().header.glibcVersionRuntime;
  if (!["linux", "darwin"].includes(platform) || !["x64", "arm64"].includes(arch) || isMusl) {
    console.error(`error: npm cannot install kubun on ${platform} ${arch}${isMusl ? " with musl" : ""}.`);
    console.error("It needs Linux with glibc or macOS, on x64 or arm64.");
    if (platform === "win32") console.error('On Windows, run "npm run build" in a clone instead.');
    process.exit(1);
  }
  announce("kubun: installing the build tools");
  run(process.execPath, "scripts/setup.mjs");
  announce("kubun: compiling the binary, which takes a few minutes");
  run("node_modules/.bin/bun", "scripts/build.ts");

  rmSync("dist/npm", { recursive: true, force: true });
  mkdirSync(binaries, { recursive: true });
  // On macOS, `agent local create` needs the Linux binary beside its own.
  const names = platform === "linux" ? ["agent"] : ["agent", `agent-linux-${arch === "x64" ? "amd64" : arch}`];
  for (const name of names) copyFileSync(join("dist", name), join(binaries, name));
}

/** The command must be the binary itself, so that users can copy it to other machines and pass it to `agent upgrade`. */
function replaceCommand() {
  const isCheckout = existsSync("scripts/setup.mjs");
  if (isCheckout || !existsSync(binaries)) return;
  for (const name of readdirSync(binaries)) renameSync(join(binaries, name), join("scripts/npm", name));
}

function run(command, script) {
  // Standard output belongs to `npm pack`, which prints the tarball's name there.
  const { status, error } = spawnSync(command, [script], { stdio: ["ignore", 2, 2] });
  if (status === 0) return;
  console.error(`error: failed to build kubun: ${error?.message ?? `${script} failed`}`);
  process.exit(1);
}

/** npm hides the output of a dependency's scripts, so this writes to the terminal directly. */
function announce(text) {
  try {
    writeFileSync("/dev/tty", `\r${text}\n`, { flag: "r+" });
  } catch {
    console.error(text);
  }
}
