/** `npm run test:long` runs every test file that imports this module, with KUBUN_LONG_TESTS=1. */
import type { SkipReason } from "./skip.ts";

/** Selects the long version of a test: `const cuts = isLongRun ? 100 : 3`. */
export const isLongRun = process.env.KUBUN_LONG_TESTS === "1";

/** Skips a resource budget or a soak test in a file that also has regression tests. */
export const noLongRun: SkipReason = !isLongRun && "only npm run test:long runs resource budgets and soak tests";
