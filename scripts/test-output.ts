/** Reads the output of `bun test`. */
export interface Counts {
  passed: number;
  failed: number;
  skipped: number;
}

export interface Failure {
  readonly test: string;
  /** The first lines of the error. */
  readonly reason: readonly string[];
}

const reasonLinesMax = 20;
const lineLengthMax = 200;

/** Bun's summary: ` 12 pass`, ` 0 fail`, ` 1 skip`, each on a line of its own. */
export function readCounts(output: string): Counts {
  const count = (word: string) => Number(output.match(new RegExp(`^\\s*(\\d+) ${word}$`, "m"))?.[1] ?? 0);
  return { passed: count("pass"), failed: count("fail"), skipped: count("skip") + count("todo") };
}

/**
 * A CI service may keep only the end of a log, so the summary repeats why each test failed. Bun prints the error
 * between the previous result and the line of the failed test, after an excerpt of the source.
 */
export function readFailures(output: string): readonly Failure[] {
  const reasons = new Map<string, readonly string[]>();
  let printed: string[] = [];
  for (const line of output.split("\n")) {
    const [, result, test = ""] = /^\((pass|fail|skip|todo)\) (.*)/.exec(line) ?? [];
    if (result === "fail" && !reasons.has(test)) reasons.set(test, printed.slice(0, reasonLinesMax));
    const endsExcerpt = /^\s*\^$/.test(line);
    const beginsFile = /^\S+\.test\.ts:$/.test(line);
    if (result !== undefined || endsExcerpt || beginsFile) printed = [];
    else if (line.trim() !== "") printed.push(line.slice(0, lineLengthMax));
  }
  return [...reasons].map(([test, reason]) => ({ test, reason }));
}
