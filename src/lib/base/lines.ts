/** Splits UTF-8 into lines, without their ends. Throws when a line has more than `lengthMax` characters. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>, lengthMax: number): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!;
    yield* lines;
    if (rest.length > lengthMax) throw new Error(`a line has more than ${lengthMax} characters`);
  }
  if (rest !== "") yield rest;
}
