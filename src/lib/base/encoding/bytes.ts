export function concatBytes(chunks: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    all.set(chunk, offset);
    offset += chunk.length;
  }
  return all;
}

const pageBytes = 4096;
const cacheLineBytes = 64;

/**
 * Returns a frame with a copy of `payload` behind `header`, which has at most 64 bytes. On AMD CPUs, glibc copies twenty
 * times slower if the bytes move by less than half a cache line within their page, as a short header would make them.
 */
export function withHeader(header: ArrayLike<number>, payload: Uint8Array): Uint8Array {
  const start = payload.length < pageBytes ? header.length : (payload.byteOffset % pageBytes) + cacheLineBytes;
  const frame = new Uint8Array(start + payload.length).subarray(start - header.length);
  frame.set(header);
  frame.set(payload, header.length);
  return frame;
}
