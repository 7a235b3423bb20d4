import { describe, expect, test } from "bun:test";
import type { ImageStatus } from "#node/runtime/index.ts";
import { bytesToFree, type ImageRecords, imagesToRemove, recordImages } from "./unused-images.ts";

const image = (name: string, change: Partial<ImageStatus> = {}): ImageStatus => ({
  id: `sha256:${name}`,
  repoTags: [`${name}:1`],
  repoDigests: [`${name}@sha256:d-${name}`],
  sizeBytes: 10,
  pinned: false,
  user: "",
  ...change,
});
const minute = 60_000;

describe("unused images", () => {
  const all = ["by id", "by digest", "old", "older", "new"].map((name) => image(name));
  const imported = image("imported", { repoDigests: [], pinned: true });

  function history(): ImageRecords {
    const present = [...all.slice(0, 4), imported];
    const used = new Set(["sha256:by id", "by digest@sha256:d-by digest"]);
    let records = recordImages(undefined, present, new Set([...used, "sha256:older"]), 0);
    records = recordImages(records, present, new Set([...used, "sha256:old"]), 10 * minute);
    return recordImages(records, [...all, imported], used, 20 * minute);
  }
  const remove = (bytes: number, nowMs: number) =>
    imagesToRemove(history(), { bytes, nowMs, minimumAgeMs: 2 * minute }).map(({ id }) => id.slice("sha256:".length));

  test("the least recently used are removed first, and no more than needed", () => {
    expect(remove(1, 20 * minute)).toEqual(["older"]);
    expect(remove(11, 20 * minute)).toEqual(["older", "old"]);
    expect(remove(10, 20 * minute)).toEqual(["older"]);
  });

  test("ties in last use are broken by first detection time", () => {
    const both = [image("late"), image("early")];
    let records = recordImages(undefined, both.slice(1), new Set(), 0);
    records = recordImages(records, both, new Set(["late:1", "early:1"]), 1);
    records = recordImages(records, both, new Set(), 2);
    expect(imagesToRemove(records, { bytes: 1, minimumAgeMs: 0, nowMs: 2 })).toEqual([image("early")]);
  });

  test("images in use, images that cannot be pulled again and new images are kept", () => {
    expect(remove(Number.POSITIVE_INFINITY, 21.9 * minute)).toEqual(["older", "old"]);
    expect(remove(Number.POSITIVE_INFINITY, 22 * minute)).toEqual(["older", "old", "new"]);
  });
});

describe("space to free", () => {
  const policy = { highThresholdPercent: 85, lowThresholdPercent: 80, minimumAgeMs: 0 };
  test.each([
    ["below the high threshold", { available: 151, capacity: 1000 }, policy, 0],
    ["at the high threshold: down to the low one", { available: 150, capacity: 1000 }, policy, 50],
    ["full", { available: 0, capacity: 1000 }, policy, 200],
    ["a large disk, with a flag", { available: 100 * 2 ** 30, capacity: 1000 * 2 ** 30 }, policy, 100 * 2 ** 30],
    [
      "a large disk, without a flag",
      { available: 100 * 2 ** 30, capacity: 1000 * 2 ** 30 },
      { ...policy, highThresholdPercent: undefined },
      0,
    ],
  ])("is computed for: %s", (_, supply, rules, bytes) => {
    expect(bytesToFree(rules, supply)).toBe(bytes);
  });
});
