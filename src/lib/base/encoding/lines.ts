/** Splits a UTF-8 stream into lines, without the line feeds. Throws if a line exceeds `lengthMax` characters. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>, lengthMax: number): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  const checked = (line: string): string => {
    if (line.length > lengthMax) throw new Error(`a line has more than ${lengthMax} characters`);
    return line;
  };
  let rest = "";
  for await (const chunk of chunks) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!;
    for (const line of lines) yield checked(line);
    checked(rest);
  }
  if (rest !== "") yield rest;
}
