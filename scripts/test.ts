/**
 * The whole test suite: checks, unit and integration tests in parallel, then end-to-end tests on the compiled binary,
 * one file at a time. The last line reads `N passed, N failed, N skipped`.
 *
 *   bun scripts/test.ts            everything
 *   bun scripts/test.ts --quick    checks and unit tests only
 */
import { checkSteps, runChecks } from "./check.ts";
import { endToEndTests, runEndToEnd } from "./e2e.ts";
import { type Counts, readCounts, readFailures } from "./test-output.ts";
import { ensureDocker } from "./tools.ts";

/** Default time limit of a test. It is long, because tests must not fail on a slow machine. */
const timeout = "--timeout=180000";
const dockerContract = "test/conformance/runtime/docker.test.ts";
const quick = process.argv.includes("--quick");
const total: Counts = { passed: 0, failed: 0, skipped: 0 };
const failures: string[] = [];

const failedChecks = await runChecks();
total.failed += failedChecks.length;
total.passed += checkSteps.length - failedChecks.length;
failures.push(...failedChecks.map((name) => `check: ${name}`));

await runTests("unit and integration", runUnitTests);
if (!quick) await runTests("docker", runDockerTests);

if (!quick) {
  const build = Bun.spawn(["bun", "scripts/build.ts"], { stdio: ["ignore", "inherit", "inherit"] });
  if ((await build.exited) === 0) {
    total.passed += 1;
    await runTests("end to end", (onOutput) => runEndToEnd(endToEndTests, onOutput));
  } else {
    total.failed += 1;
    failures.push("build");
  }
}

if (failures.length > 0) console.log(`\nFailed:\n${failures.map((failure) => `  ${failure}`).join("\n")}`);
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
process.exit(total.failed === 0 ? 0 : 1);

/**
 * Runs `bun test` with its output shown, and adds its counts. A run that crashed or found no test counts as a failure.
 */
async function runTests(
  name: string,
  start: (onOutput: (chunk: Uint8Array) => void) => Promise<number>,
): Promise<void> {
  console.log(`\n── ${name}`);
  const decoder = new TextDecoder();
  let output = "";
  const code = await start((chunk) => {
    process.stdout.write(chunk);
    output += decoder.decode(chunk, { stream: true });
  });
  const counts = readCounts(output);
  if (counts.passed + counts.failed + counts.skipped === 0 || (code !== 0 && counts.failed === 0)) counts.failed += 1;
  total.passed += counts.passed;
  total.failed += counts.failed;
  total.skipped += counts.skipped;
  if (counts.failed === 0) return;
  const failed = readFailures(output);
  if (failed.length === 0) failures.push(`${name}: no test is named; see above`);
  for (const { test, reason } of failed) failures.push([`${name}: ${test}`, ...reason].join("\n      "));
}

async function runUnitTests(onOutput: (chunk: Uint8Array) => void): Promise<number> {
  const elsewhere = [...endToEndTests.map((folder) => `${folder}/**`), dockerContract].map(
    (pattern) => `--path-ignore-patterns=${pattern}`,
  );
  return spawnTests(["bun", "test", timeout, "--parallel", "--only-failures", ...elsewhere, "src", "test"], onOutput);
}

/** The runtime contract on Docker, with a daemon of its own. */
async function runDockerTests(onOutput: (chunk: Uint8Array) => void): Promise<number> {
  const obstacle = process.getuid?.() === 0 ? await ensureDocker() : "dockerd needs root";
  if (obstacle) {
    onOutput(new TextEncoder().encode(`Docker tests skipped: ${obstacle}\n 1 skip\n`));
    return 0;
  }
  return spawnTests(["scripts/with-docker.sh", "bun", "test", timeout, "--only-failures", dockerContract], onOutput);
}

async function spawnTests(command: readonly string[], onOutput: (chunk: Uint8Array) => void): Promise<number> {
  const child = Bun.spawn([...command], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
    env: { ...process.env, FORCE_COLOR: "0" },
  });
  const pass = async (stream: ReadableStream<Uint8Array>) => {
    for await (const chunk of stream) onOutput(chunk);
  };
  await Promise.all([pass(child.stdout), pass(child.stderr)]);
  return child.exited;
}
