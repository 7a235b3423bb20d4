import { test } from "bun:test";
import { cannotRun, noTool } from "../../support/skip.ts";
import { skipReason } from "../harness.ts";
import { destroyAndRestore, readmeScenario } from "./disaster.ts";

test.skipIf(cannotRun(skipReason, noTool("faketime")))(
  "one command restores the objects, images and volumes on a new machine",
  () => destroyAndRestore(readmeScenario),
);
