/** Runs the static checks: formatting, types, lint, layering and dead code. Takes about a minute. */
import { run } from "./run.ts";

interface Step {
  readonly name: string;
  readonly command: readonly string[];
}

const directories = ["src", "cmd", "test", "bench", "scripts"];

export const checkSteps: readonly Step[] = [
  { name: "format", command: ["bun", "fmt", "--no-script", "--check", ...directories] },
  // The lint rules need every type anyway. Each file is checked with the nearest tsconfig.json that includes it.
  { name: "types and lint", command: ["oxlint", "--type-aware", "--type-check", "--deny-warnings", ...directories] },
  { name: "dead code", command: ["knip", "--no-progress"] },
  { name: "layers", command: ["bun", "test", "test/tidy.test.ts"] },
];

/** Runs all steps, and returns the names of those that failed. */
export async function runChecks(): Promise<readonly string[]> {
  const failed: string[] = [];
  for (const step of checkSteps) {
    const started = performance.now();
    const { code, stdout, stderr } = await run(step.command);
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    console.log(`${code === 0 ? "ok  " : "FAIL"} ${step.name.padEnd(14)} ${seconds} s`);
    if (code !== 0) {
      console.log(stdout + stderr);
      failed.push(step.name);
    }
  }
  return failed;
}

if (import.meta.main) process.exit((await runChecks()).length === 0 ? 0 : 1);
