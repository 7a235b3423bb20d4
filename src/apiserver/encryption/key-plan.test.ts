import { describe, expect, test } from "bun:test";
import { formatVersions } from "#lib/base/index.ts";
import { keyRingAfterReencryption, planKeyRotation } from "./key-plan.ts";
import type { KeyRingRecord } from "./key-records.ts";

const keepMs = 1_000;
const ringOf = (names: readonly string[], writeKey?: string): KeyRingRecord => ({
  format: formatVersions.keyRing.writes,
  keys: names.map((name) => ({ name, createdMs: 0 })),
  ...(writeKey && { writeKey }),
  settled: { writeConfiguration: "w", timeMs: 0, unreadable: [] },
});

describe("a re-encryption scan after the history retention period", () => {
  const found = {
    writeConfiguration: "w",
    nowMs: keepMs,
    keepMs,
    rewritten: 0,
    unreadable: [],
    usedKeys: new Set<string>(),
  };

  test("retires only keys that are older than the write key", () => {
    const { keys, retired } = keyRingAfterReencryption(ringOf(["first", "second", "new"], "second"), found);
    expect([keys.map(({ name }) => name), retired]).toEqual([["second", "new"], ["first"]]);
    expect(keyRingAfterReencryption(ringOf(["first", "second"]), found).retired).toEqual([]);
  });

  test("keeps a key that still encrypts a stored value", () => {
    const usedKeys = new Set(["first"]);
    expect(keyRingAfterReencryption(ringOf(["first", "second"], "second"), { ...found, usedKeys }).retired).toEqual([]);
  });

  test("restarts the retention period if it rewrote a value", () => {
    const { retired, settled } = keyRingAfterReencryption(ringOf(["first", "second"], "second"), {
      ...found,
      rewritten: 1,
    });
    expect([retired, settled?.timeMs]).toEqual([undefined, keepMs]);
  });
});

test("the leader scans only after it has received every key that another server has", () => {
  const serverWith = (...keys: string[]) => ({ keys, publicKey: "", secretName: "", writeConfiguration: "w" });
  const stepWith = (own: string[], other: string[]) => {
    const servers = new Map([
      ["m1", serverWith(...own)],
      ["m2", serverWith(...other)],
    ]);
    return planKeyRotation({
      records: { ring: ringOf(["imported", "present"], "present"), ringRevision: 1, servers, handovers: new Map() },
      servers: ["m1", "m2"],
      own: { name: "m1", ...serverWith(...own) },
      nowMs: keepMs,
      writeConfiguration: "w",
      keepMs,
    }).type;
  };
  expect(stepWith(["present"], ["imported", "present"])).toBe("wait");
  expect(stepWith(["imported", "present"], ["imported", "present"])).toBe("rewrite");
  expect(stepWith(["present"], ["present"])).toBe("rewrite");
});
