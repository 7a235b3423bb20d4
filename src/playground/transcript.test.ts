import { expect, test } from "bun:test";
import { type TranscriptEntry, appendToTranscript } from "./transcript.ts";

const transcriptOf = (outputs: readonly TranscriptEntry[]) => outputs.reduce<TranscriptEntry[]>(appendToTranscript, []);

test("chunks from one stream are joined, but commands are not", () => {
  const types = ["typed", "typed", "out", "out", "error"] as const;
  expect(transcriptOf(types.map((type) => ({ type, text: "a" }))).map(({ text }) => text)).toEqual([
    "a",
    "a",
    "aa",
    "a",
  ]);
});

test("only the newest output is kept", () => {
  const long = transcriptOf(
    Array.from({ length: 50 }, (_, at) => ({ type: at % 9 ? "out" : "error", text: `${at}`.padStart(30_000) })),
  );
  expect(long.map(({ text }) => text).join("").length).toBeLessThanOrEqual(100_000);
  expect(long.at(-1)!.text).toEndWith("49");
  expect(transcriptOf(Array.from({ length: 1_000 }, () => ({ type: "typed", text: "" })))).toHaveLength(300);
});
