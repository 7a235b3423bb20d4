import { expect, test } from "bun:test";
import { withProgress } from "./progress.ts";
import { bufferIo } from "./test-io.ts";

test("without a terminal, no progress is shown, and output is printed", async () => {
  const { errors, io, text } = bufferIo();
  const value = await withProgress(io, "working", async ({ out, update }) => {
    update("still working");
    out("result\n");
    return 7;
  });
  expect({ value, text: text(), errors: errors() }).toEqual({ value: 7, text: "result\n", errors: "" });
});

test("the progress line is cleared before output and at the end, even when the work fails", async () => {
  const seen: string[] = [];
  const { promise: drawn, resolve } = Promise.withResolvers<void>();
  const { io } = bufferIo({
    interactive: true,
    out: (text) => seen.push(`out ${text}`),
    write: async (bytes) => {
      const text = new TextDecoder().decode(bytes);
      seen.push(text);
      if (text.includes("second")) resolve();
    },
  });
  const failing = withProgress(io, "first", async ({ out, update }) => {
    update("second");
    await drawn;
    out("line\n");
    throw new Error("no");
  });
  await expect(failing).rejects.toThrow("no");
  expect(seen[0]).toMatch(/^\r\x1b\[K. second … 1 s$/u);
  expect(seen.slice(-2)).toEqual(["\r\x1b[K", "out line\n"]);
});
