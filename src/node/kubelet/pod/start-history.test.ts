import { expect, test } from "bun:test";
import { StartHistory } from "./start-history.ts";

const first = { delayMs: 10_000, sinceMs: 0 };
const second = { delayMs: 20_000, sinceMs: 10_000 };
const failure = (step: "pull" | "configure" | "create" | "start") => ({ reason: "", message: "", retryAtMs: 0, step });

test("the backoff grows only when a container was created", () => {
  const history = new StartHistory();
  history.record("app", first, undefined);
  for (const step of ["pull", "configure", "create"] as const) {
    history.record("app", second, failure(step));
    expect(history.byContainer.get("app")).toEqual({ backoff: first, failure: failure(step) });
  }
  history.record("app", second, failure("start"));
  expect(history.byContainer.get("app")!.backoff).toEqual(second);
});

test("forgetFailures clears only the given step's failures, and keeps the backoff", () => {
  const history = new StartHistory();
  history.record("a", first, failure("start"));
  history.record("b", undefined, failure("configure"));
  history.forgetFailures("configure");
  expect([...history.byContainer]).toEqual([
    ["a", { backoff: first, failure: failure("start") }],
    ["b", {}],
  ]);
});
