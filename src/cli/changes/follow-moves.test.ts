import { expect, test } from "bun:test";
import type { VolumeMove } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { Io } from "../terminal/io.ts";
import { waitForVolumeMoves } from "./follow-moves.ts";

test("a command waits for a long volume copy, but not for a disruption budget that never allows an eviction", async () => {
  const world = createFakeWorld();
  let status: VolumeMove["status"] = { phase: "Copying" };
  const read = async () => [
    { metadata: liveMeta({ name: "pv" }), spec: { volumeName: "pv", sourceNodeName: "m1" }, status },
  ];
  const errors: string[] = [];
  waitForVolumeMoves({ clock: world.clock } as Io, ["pv"], read, { blockedMsMax: 1_000 }).catch(({ message }: Error) =>
    errors.push(message),
  );
  await world.advance(5_000);
  status = { phase: "Copying", message: "a disruption budget" };
  await world.advance(900);
  expect(errors).toEqual([]);
  await world.advance(1_000);
  expect(errors).toEqual([expect.stringContaining("the move of pv is blocked: a disruption budget")]);
});
