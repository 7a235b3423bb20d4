/**
 * Replays device allocations recorded from upstream's allocator (dynamic-resource-allocation 0.36), including its
 * reasons for failure. kubun must produce the same results. `test/clients/allocation-recorder` makes the recordings.
 */
import { expect, test } from "bun:test";
import type { Node } from "#api/types/core.v1.ts";
import type {
  AllocationResult,
  DeviceRequestAllocationResult,
  ResourceClaim,
  ResourceSlice,
} from "#api/types/resource.v1.ts";
import { allocateDevices } from "#control/scheduler/devices/allocator.ts";
import { testClaim, testDevices } from "#control/scheduler/devices/test-devices.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import classes from "./testdata/devices/classes.json";
import text from "./testdata/devices/upstream.jsonl" with { type: "text" };

interface Recording {
  readonly node: Node;
  readonly slices: readonly ResourceSlice[];
  readonly allocated?: readonly DeviceRequestAllocationResult[];
  readonly claims: readonly ResourceClaim[];
  readonly then: { readonly results?: readonly AllocationResult[]; readonly error?: string };
}

const recordings = text
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line) as Recording);

test.each(recordings.map((each, at) => [at + 1, each] as const))(
  "device allocation matches recorded case %i",
  (_line, recording) => {
    const { node, slices, allocated = [], claims, then } = recording;
    const others = allocated.map((each, at): ResourceClaim => {
      return { ...testClaim(`other-${at}`), status: { allocation: { devices: { results: [each] } } } };
    });
    const { lister } = testDevices(
      slices,
      classes.map((each) => ({ ...each, metadata: liveMeta(each.metadata) })),
      others,
    );
    const found = allocateDevices(claims, node, lister);
    if (then.results) expect(found).toEqual(then.results.map(plain));
    // kubun's messages have more detail.
    else if (then.error) expect(found).toContain(then.error.split(": ").at(-1)!);
    else expect(found).toBe("cannot allocate all claims");
  },
);

/**
 * Normalizes a result: shares are named only when written, and a configuration shared by two requests is reported once.
 */
function plain({ devices, nodeSelector }: AllocationResult): AllocationResult {
  const { results = [], config = [] } = devices ?? {};
  const once = config.filter((each, at) => at === 0 || !Bun.deepEquals(each, config[at - 1]));
  return {
    devices: {
      results: results.map((each) => {
        const { shareID: _name, ...rest } = each;
        return rest;
      }),
      ...(once.length > 0 ? { config: once } : {}),
    },
    ...(nodeSelector ? { nodeSelector } : {}),
  };
}
