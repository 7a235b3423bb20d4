/** A fake wall clock that only the process under test sees, using `faketime`. Timers are not affected. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { testDirectory } from "./test-directory.ts";

export class MovableClock {
  readonly #path = join(testDirectory(), "time");

  constructor(days = 0) {
    this.setDays(days);
  }

  /** Sets how far ahead the clock is. Processes see the change within a second. */
  setDays(days: number): void {
    writeFileSync(this.#path, `${days < 0 ? "" : "+"}${days}d\n`);
  }

  /** For `ClusterOptions`. Go programs, such as kubectl, still see the real time. */
  readonly wrap = (command: readonly string[]): readonly string[] => [
    "env",
    `LD_PRELOAD=${cachedTool("faketime")}`,
    `FAKETIME_TIMESTAMP_FILE=${this.#path}`,
    "FAKETIME_CACHE_DURATION=1",
    "FAKETIME_DONT_FAKE_MONOTONIC=1",
    "NO_FAKE_STAT=1",
    ...command,
  ];
}
