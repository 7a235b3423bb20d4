/** Runs the tests against one mutant. */
import { exitCodeKilled } from "../run.ts";
import { testCommand } from "./baseline.ts";
import type { Mutant } from "./instrument.ts";
import type { TestFile } from "./plan.ts";
import type { Sandbox } from "./sandbox.ts";

export interface MutantResult {
  /** Stryker's mutant states. `killed` and `timeout` count as detected. */
  readonly status: "killed" | "timeout" | "survived" | "no coverage";
  /** The test files that ran. If the mutant was detected, the last file detected it. */
  readonly tests: readonly string[];
}

export const mutantMsMax = 60_000;
/** Hundreds of files execute code such as authentication, but only the first few assert anything about it. */
const filesMax = 5;

/** Runs one file at a time until one fails. Whatever is left untried lowers the score, and never raises it. */
export async function testMutant(
  sandbox: Pick<Sandbox, "run">,
  { id }: Mutant,
  candidates: readonly TestFile[],
): Promise<MutantResult> {
  const deadlineMs = performance.now() + mutantMsMax;
  const tests: string[] = [];
  for (const candidate of candidates.slice(0, filesMax)) {
    const { file, seconds } = candidate;
    const timeoutMs = Math.floor(deadlineMs - performance.now());
    if (timeoutMs <= seconds * 1000) continue;
    tests.push(file);
    const env = { __STRYKER_ACTIVE_MUTANT__: id };
    const { code } = await sandbox.run([...testCommand([file]), "--bail"], { timeoutMs, env });
    if (code === 0 || !(await passesAlone(sandbox, candidate))) continue;
    if (code !== exitCodeKilled) return { status: "killed", tests };
    // A file has only hung if it had much more time than it needs to load and to run.
    return { status: timeoutMs > 20_000 + 3 * seconds * 1000 ? "timeout" : "survived", tests };
  }
  return { status: candidates.length === 0 ? "no coverage" : "survived", tests };
}

const controls = new WeakMap<TestFile, Promise<boolean>>();

/** The baseline ran the file together with others. If it fails on its own, it would seem to kill every mutant. */
function passesAlone(sandbox: Pick<Sandbox, "run">, test: TestFile): Promise<boolean> {
  return controls.getOrInsertComputed(
    test,
    async () => (await sandbox.run(testCommand([test.file]), { timeoutMs: mutantMsMax })).code === 0,
  );
}

export const isDetected = ({ status }: MutantResult): boolean => status === "killed" || status === "timeout";
