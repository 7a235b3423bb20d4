import { expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { findSuspects, type VolumeUsage } from "./volume-pressure.ts";

type Size = number | VolumeUsage["failure"];

const namespaces = ["shop", "preview"];
const candidates = namespaces.map((namespace) => ({
  pod: { metadata: namespacedMeta({ namespace, name: "db" }), spec: { containers: [] } },
  usage: { containers: [], volumes: new Map() },
}));
const reading = (available: number, sizes: readonly Size[]) => ({
  available,
  namespaces: new Set(namespaces),
  volumes: sizes.map((size, index) => ({
    claim: `${namespaces[index]}/data`,
    inodes: 0,
    ...(typeof size === "number" ? { bytes: size } : { bytes: 0, failure: size }),
  })),
});

test.each<[string, Size[], Size[]]>([
  ["cannot be measured", [50, "Error"], [50, "Error"]],
  ["can be measured again", [50, "Error"], [50, 40]],
  ["cannot be measured, beside one that is merely slow", ["Timeout", 30], ["Timeout", "Error"]],
  ["grows beside one that has become slow to measure", [50, 30], ["Timeout", 34]],
])("lost space is blamed on a volume that %s", (_, earlier, now) => {
  const shortage = { signal: "nodefs.available", hasDedicatedImageFs: false, deficit: 5 } as const;
  expect(findSuspects(candidates, shortage, reading(5, now), reading(9, earlier))).toEqual([candidates[1]!]);
});
