/** The terminal's scrollback. Pure. */

export interface TranscriptEntry {
  readonly type: "typed" | "out" | "error";
  readonly text: string;
}

/** Limits on the retained characters and entries. */
const lengthMax = 100_000;
const entriesMax = 300;

/** Appends the output, and drops the oldest text beyond the limits. */
export function appendToTranscript(
  transcript: readonly TranscriptEntry[],
  { type, text }: TranscriptEntry,
): TranscriptEntry[] {
  const last = transcript.at(-1);
  const continues = last?.type === type && type !== "typed";
  const kept = [
    ...transcript.slice(0, continues ? -1 : undefined),
    { type, text: ((continues ? last.text : "") + text).slice(-lengthMax) },
  ];
  let length = 0;
  return kept.slice(kept.findLastIndex((each) => (length += each.text.length) > lengthMax) + 1).slice(-entriesMax);
}
