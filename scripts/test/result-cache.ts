/** Records which test files have passed, for `--resume`. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestJobOutcome } from "./outcome.ts";
import { unacceptedSkips } from "./skips.ts";
import { hashSourceTree } from "./source-tree.ts";

export interface TestResultCache {
  /** Returns the files whose latest run passed. */
  passedFiles(): ReadonlySet<string>;
  /** Records a job's result at once, so that it survives an interrupted run. */
  record(files: readonly string[], outcome: TestJobOutcome): void;
}

/**
 * Opens the journal of the current source tree. `settings` is everything else that changes what the tests do, as a JSON
 * value. Returns undefined outside of a Git repository.
 */
export function openTestResultCache(settings: unknown, root = "."): TestResultCache | undefined {
  const tree = hashSourceTree(root);
  if (tree === undefined) return undefined;
  const path = join(root, ".cache/test-journals", Bun.SHA256.hash(JSON.stringify([tree, settings]), "hex"));
  return {
    passedFiles() {
      const passed = new Set<string>();
      const text = existsSync(path) ? readFileSync(path, "utf8") : "";
      for (const [, verdict, file] of text.matchAll(/^(passed|failed) (.+)\n/gm)) {
        if (verdict === "passed") passed.add(file!);
        else passed.delete(file!);
      }
      return passed;
    },
    record(files, { failures, skips }) {
      // A file that lacked root or a tool has not shown that it passes.
      const verdict = failures.length + unacceptedSkips(skips).length === 0 ? "passed" : "failed";
      mkdirSync(dirname(path), { recursive: true });
      appendFileSync(path, files.map((file) => `${verdict} ${file}\n`).join(""));
    },
  };
}
