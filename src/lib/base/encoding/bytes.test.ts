import { expect, test } from "bun:test";
import { withHeader } from "./bytes.ts";

test.each([0, 1, 4095, 4096, 70_000])("withHeader puts a copy of %d bytes behind the header", (length) => {
  for (const offset of [0, 1, 4095, 5000]) {
    const payload = crypto.getRandomValues(new Uint8Array(offset + length)).subarray(offset);
    const expected = Buffer.concat([Uint8Array.of(1, 2, 3), payload]);
    const frame = withHeader([1, 2, 3], payload);
    payload.fill(0);
    expect(expected.equals(frame)).toBe(true);
  }
});
