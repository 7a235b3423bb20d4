import { expect, test } from "bun:test";
import { freeSlot, SharedMemorySlots, slotBytesMax } from "./shared-slots.ts";

test("a message stays in its shared memory slot until it is freed", () => {
  const slots = new SharedMemorySlots();
  const buffers: Uint8Array[] = [];
  for (let slot = slots.put(Uint8Array.of(0)); slot !== undefined; slot = slots.put(Uint8Array.of(buffers.length))) {
    buffers.push(slot);
  }
  expect(buffers.length).toBeGreaterThan(2);
  expect(buffers.map(([byte]) => byte)).toEqual([...buffers.keys()]);
  // Free it through a separate view, as the other thread does.
  freeSlot(structuredClone(buffers[2]!));
  expect(slots.put(Uint8Array.of(9, 9))).toEqual(Uint8Array.of(9, 9));
  expect(slots.put(Uint8Array.of(1))).toBeUndefined();
  expect(buffers.map(([byte]) => byte)).toEqual([...buffers.keys()].map((i) => (i === 2 ? 9 : i)));
});

test("an oversized message is not allocated a shared memory slot", () => {
  const bytes = new Uint8Array(slotBytesMax + 1);
  const slots = new SharedMemorySlots();
  expect(slots.put(bytes)).toBeUndefined();
  freeSlot(bytes);
  expect(slots.put(bytes.subarray(1))).toHaveLength(slotBytesMax);
});
