import { concatBytes } from "../encoding/bytes.ts";

/** Rejects when the body is longer than `bytesMax`. */
export async function readText({ body }: Response, bytesMax = 16 * 1024 * 1024): Promise<string> {
  if (body === null) return "";
  // Safari cannot iterate over a stream.
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  for (let length = 0; length <= bytesMax;) {
    const { done, value } = await reader.read();
    if (done) return new TextDecoder().decode(concatBytes(chunks));
    length += value.length;
    chunks.push(value);
  }
  await reader.cancel();
  throw new Error(`the answer is longer than ${bytesMax} bytes`);
}
