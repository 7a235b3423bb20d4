import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { splitIntoChunks, arbitraryChunkSizes } from "#test/support/splits.ts";
import { streamFromChunks } from "../net/byte-stream.ts";
import { linesOf } from "./lines.ts";

test("any chunking yields the same lines, or the same error for a long line", async () => {
  const lines = fc.array(fc.string({ unit: fc.constantFrom("a", "é", "한", "\r"), maxLength: 12 }), { maxLength: 5 });
  const property = fc.property(lines, arbitraryChunkSizes, async (sent, sizes) => {
    const bytes = Buffer.from(sent.map((line) => `${line}\n`).join(""));
    const found = await Array.fromAsync(linesOf(streamFromChunks(splitIntoChunks(bytes, sizes)), 9)).catch(
      () => "refused",
    );
    expect(found).toEqual(sent.some(({ length }) => length > 9) ? "refused" : sent);
  });
  await fc.assert(property);
});
