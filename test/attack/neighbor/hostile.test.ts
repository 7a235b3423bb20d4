import { describe } from "bun:test";
import { skipReason } from "../../e2e/harness.ts";
import { cannotRun } from "../../support/skip.ts";
import { testApplicationLife } from "./life.ts";

describe.skipIf(cannotRun(skipReason))("beside a hostile namespace", () => testApplicationLife({ isAttacked: true }));
