import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { concatBytes } from "#lib/base/index.ts";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { writeMessagePrefix, MessageBuffer, messagePrefixBytes } from "./message-buffer.ts";

test("any chunking yields the same messages", async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 8 });
  await fc.assert(
    fc.property(messages, arbitraryChunkSizes, (sent, sizes) => {
      const bytes = concatBytes(
        sent.map((message) => writeMessagePrefix(concatBytes([new Uint8Array(messagePrefixBytes), message]))),
      );
      const buffer = new MessageBuffer(1_000);
      const received: Uint8Array[] = [];
      for (const piece of splitIntoChunks(bytes, sizes)) {
        buffer.push(piece, (message) => received.push(new Uint8Array(message)));
        piece.fill(0);
      }
      expect(received).toEqual(sent);
      expect(buffer.length).toBe(0);
    }),
    { numRuns: 1_000 },
  );
});
