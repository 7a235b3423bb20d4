import { expect, test } from "bun:test";
import { DownloadLimiter } from "./downloads.ts";

const text = "0123456789".repeat(10_000);
const body = new Blob([text]);

test.each([text, ""])("a chunked download delivers the complete body (%#)", async (content) => {
  const chunks = await Array.fromAsync(new DownloadLimiter(1).stream(new Blob([content])));
  expect(Buffer.concat(chunks).toString()).toBe(content);
  expect(chunks.filter((chunk) => chunk.length > 4096)).toEqual([]);
});

test("with too many downloads, the one that has stalled longest is aborted", async () => {
  const downloads = new DownloadLimiter(2);
  const [active, stalled, cancelled, late] = [1, 2, 3, 4].map(() => downloads.stream(body).getReader());
  await active!.read();
  await cancelled!.read();
  await cancelled!.cancel();
  for (const reader of [stalled, active, late]) await reader!.read();
  const outcomes = await Promise.allSettled([stalled, active, late].map((reader) => reader!.read()));
  expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled"]);
});
