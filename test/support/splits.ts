/** TCP may split a message anywhere. These helpers let property tests do the same. */
import * as fc from "fast-check";

/** A split is a list of sizes, which repeats until the bytes end. Single bytes are frequent. */
export const arbitraryChunkSizes: fc.Arbitrary<readonly number[]> = fc.array(
  fc.oneof(fc.constant(1), fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 20_000 })),
  { minLength: 1, maxLength: 12 },
);

/** Each chunk is a separate Buffer, as when reading from a socket. */
export function* splitIntoChunks(bytes: Uint8Array, sizes: readonly number[]): Generator<Buffer> {
  for (let at = 0, index = 0; at < bytes.length; index++) {
    const size = sizes[index % sizes.length]!;
    yield Buffer.from(bytes.subarray(at, at + size));
    at += size;
  }
}
