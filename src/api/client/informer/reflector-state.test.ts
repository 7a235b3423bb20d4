import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  reflectorBackoff,
  initialReflectorState,
  stepReflector,
  type ReflectorInput,
  type ReflectorState,
} from "./reflector-state.ts";

const run = (...inputs: ReflectorInput[]): ReflectorState => inputs.reduce(stepReflector, initialReflectorState);
const listed = { type: "listed", resourceVersion: "5", nowMs: 0 } as const;
const failed = { type: "failed", chance: 0.5 } as const;
const waited = { type: "waited", nowMs: 0 } as const;

describe("stepReflector", () => {
  test("watches from the list's resourceVersion, then resumes from the last event", () => {
    expect(run(listed)).toMatchObject({ type: "watching", resourceVersion: "5" });
    expect(run(listed, { type: "event", resourceVersion: "9" })).toMatchObject({
      type: "watching",
      resourceVersion: "9",
    });
  });

  test("a watch that ends after some time is resumed immediately", () => {
    const state = run(listed, { type: "event", resourceVersion: "9" }, { type: "closed", nowMs: 10, chance: 0 });
    expect(state).toMatchObject({ type: "watching", resourceVersion: "9", sinceMs: 10, failures: 0 });
    expect(run(listed, { type: "closed", nowMs: 60_000, chance: 0 })).toMatchObject({ type: "watching" });
  });

  test("a watch that ends immediately without events is resumed after a delay", () => {
    const state = run(listed, { type: "closed", nowMs: 10, chance: 0 });
    expect(state).toMatchObject({ type: "waiting", next: { type: "watching", resourceVersion: "5" } });
    expect(stepReflector(state, waited)).toMatchObject({ type: "watching", resourceVersion: "5" });
  });

  test("failed watches and lists are retried after a backoff", () => {
    expect(run(listed, failed, waited)).toMatchObject({ type: "watching", resourceVersion: "5", failures: 1 });
    expect(run(failed, waited)).toEqual({ type: "listing", failures: 1 });
  });

  test("honors the server's Retry-After delay", () => {
    expect(run({ ...failed, retryAfterMs: 30_000 })).toMatchObject({ type: "waiting", delayMs: 30_000 });
  });

  test("an expired watch causes a relist, immediately the first time and then after a delay", () => {
    const expired = { type: "expired", chance: 0.5 } as const;
    expect(run(listed, expired)).toMatchObject({ type: "listing" });
    expect(run(listed, expired, listed, expired)).toMatchObject({ type: "waiting", next: { type: "listing" } });
    const recovered = run(listed, expired, listed, { type: "event", resourceVersion: "7" }, expired);
    expect(recovered).toMatchObject({ type: "listing" });
  });

  test("the backoff grows to a maximum, and an event resets it", async () => {
    const chance = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });
    await fc.assert(
      fc.property(fc.array(chance, { minLength: 1, maxLength: 20 }), (chances) => {
        let state: ReflectorState = initialReflectorState;
        for (const [index, each] of chances.entries()) {
          state = stepReflector(state, { type: "failed", chance: each });
          const ceiling = Math.min(reflectorBackoff.maxMs, reflectorBackoff.initialMs * 2 ** index);
          expect(state.type === "waiting" && state.delayMs >= ceiling / 2 && state.delayMs <= ceiling).toBe(true);
          state = stepReflector(state, waited);
        }
        state = stepReflector(stepReflector(state, listed), { type: "event", resourceVersion: "6" });
        expect(stepReflector(state, failed)).toMatchObject({ failures: 1 });
      }),
    );
  });
});
