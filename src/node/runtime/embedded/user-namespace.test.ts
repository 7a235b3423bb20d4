import { describe, expect, test } from "bun:test";
import { idsPerSandbox, nextHostId } from "./user-namespace.ts";

describe("host UID ranges for sandboxes", () => {
  test("allocates a new block each time, skipping those in use", () => {
    const first = nextHostId(new Set(), undefined)!;
    const second = nextHostId(new Set(), first)!;
    expect(second).toBe(first + idsPerSandbox);
    expect(nextHostId(new Set([second + idsPerSandbox]), second)).toBe(second + 2 * idsPerSandbox);
    expect(nextHostId(new Set([first]), undefined)).toBe(second);
  });

  test("wraps around after the last block, and fails when all are in use", () => {
    const taken = new Set<number>();
    let last: number | undefined;
    for (let id = nextHostId(taken, undefined); id !== undefined; id = nextHostId(taken, id)) taken.add((last = id));
    expect(taken.size).toBe(4096);
    expect(last! + idsPerSandbox).toBe(2 ** 31);
    const [free] = taken;
    taken.delete(free!);
    expect(nextHostId(taken, last)).toBe(free);
  });
});
