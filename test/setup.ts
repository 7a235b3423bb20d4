/** Runs before all tests (`bunfig.toml`). */
import { afterAll } from "bun:test";
import fc from "fast-check";
import { freezeShared } from "#lib/base/index.ts";
import { removeTestFolders } from "./support/test-folder.ts";
import { firstSeed } from "./support/seed.ts";

freezeShared();
fc.configureGlobal({ seed: firstSeed });
afterAll(removeTestFolders);
