/** Runs before all tests (`bunfig.toml`). */
import { afterAll, setDefaultTimeout } from "bun:test";
import * as fc from "fast-check";
import { freezeShared } from "#lib/base/index.ts";
import { removeTestDirectories } from "./support/test-directory.ts";
import { firstSeed } from "./support/seed.ts";
import { testMsMax } from "./support/timeout.ts";

// This applies only to the first file, which suits `bun test FILE`. For more files, the runner passes --timeout.
setDefaultTimeout(testMsMax);
freezeShared();
fc.configureGlobal({ seed: firstSeed });
afterAll(removeTestDirectories);
