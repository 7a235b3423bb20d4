import { expect, test } from "bun:test";
import fc from "fast-check";
import { concatBytes } from "#lib/base/index.ts";
import { framed, MessageBuffer, messageHeadBytes } from "./message-buffer.ts";

test("however the bytes are cut, the same messages come out", () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 8 });
  const cuts = fc.array(fc.integer({ min: 0, max: 7 }), { minLength: 1, maxLength: 8 });
  fc.assert(
    fc.property(messages, cuts, (sent, sizes) => {
      const bytes = concatBytes(
        sent.map((message) => framed(concatBytes([new Uint8Array(messageHeadBytes), message]))),
      );
      const buffer = new MessageBuffer(1_000);
      const received: Uint8Array[] = [];
      // The last size goes on to the end, so one that is zero would never get there.
      for (let at = 0, i = 0; at < bytes.length; i++) {
        const size = sizes[i] ?? (sizes.at(-1) || 1);
        buffer.push(bytes.subarray(at, at + size), (message) => received.push(message.slice()));
        at += size;
      }
      expect(received).toEqual(sent);
      expect(buffer.length).toBe(0);
    }),
    { numRuns: 1_000 },
  );
});
