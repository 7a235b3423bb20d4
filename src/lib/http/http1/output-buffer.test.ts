import { expect, test } from "bun:test";
import { OutputBuffer } from "./output-buffer.ts";

test("a large write bypasses an empty buffer, and is never reordered before buffered bytes", () => {
  const written: Uint8Array[] = [];
  const buffer = new OutputBuffer((bytes) => {
    written.push(bytes.slice(0, 30_000));
    return 30_000;
  });
  const body = crypto.getRandomValues(new Uint8Array(65_536));
  buffer.push(body);
  buffer.push(body);
  expect(written).toHaveLength(1);
  expect(Buffer.concat([...written, buffer.bytes])).toEqual(Buffer.concat([body, body]));
});
