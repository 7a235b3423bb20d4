/** Runs before all tests (`bunfig.toml`). */
import { afterAll } from "bun:test";
import fc from "fast-check";
import { freezeShared } from "#lib/base/index.ts";
import { removeTestFolders } from "./support/test-folder.ts";

freezeShared();
// One commit gets the same random cases in every run. KUBUN_SEED chooses others.
fc.configureGlobal({ seed: Number(process.env.KUBUN_SEED ?? 1) });
afterAll(removeTestFolders);
