import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { createWatchDecoder, WatchDecodeError } from "./watch-stream.ts";

const encoder = new TextEncoder();

function decode(chunks: readonly Uint8Array[]) {
  const decoder = createWatchDecoder();
  return [...chunks.flatMap((each) => decoder.push(each)), ...decoder.end()];
}

const event = (name: string) => ({ type: "ADDED" as const, object: { metadata: { name } } });

describe("createWatchDecoder", () => {
  test("decoded events do not depend on chunk boundaries", async () => {
    const input = fc.record({
      names: fc.array(fc.string({ unit: "grapheme", maxLength: 8 }), { maxLength: 8 }),
      blanks: fc.array(fc.constantFrom("", "\n", "\n\n", " \r\n"), { minLength: 9, maxLength: 9 }),
      cuts: fc.array(fc.nat(400), { maxLength: 12 }),
    });
    await fc.assert(
      fc.property(input, ({ names, blanks, cuts }) => {
        const text = names.map((name, index) => `${blanks[index]}${JSON.stringify(event(name))}\n`).join("");
        const bytes = encoder.encode(text + blanks[8]);
        const ends = [...new Set(cuts.map((each) => each % (bytes.length + 1)))].sort((a, b) => a - b);
        const chunks = [...ends, bytes.length].map((end, index) =>
          bytes.subarray(index === 0 ? 0 : ends[index - 1], end),
        );
        expect(decode(chunks)).toEqual(names.map(event));
      }),
    );
  });

  test("the end of a stream loses only an incomplete event", () => {
    const bytes = encoder.encode(`${JSON.stringify(event("a"))}\n${JSON.stringify(event("b"))}`);
    expect(decode([bytes.subarray(0, bytes.length - 3)])).toEqual([event("a")]);
    expect(decode([bytes])).toEqual([event("a"), event("b")]);
  });

  test("a line that is not an event is an error", () => {
    for (const line of ["not json\n", "{}\n", '{"type":"ADDED"}\n', "null\n"]) {
      expect(() => decode([encoder.encode(line)])).toThrow(WatchDecodeError);
    }
  });
});
