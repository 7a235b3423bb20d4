import { TextError } from "./user-text.ts";

/**
 * Parses an env file as kubectl and `docker run` do: quotes and `$` are part of a value. A bare name has no value.
 * Throws TextError.
 */
export function* parseEnvLines(text: string, source: string): Generator<readonly [string, string | undefined, number]> {
  let number = 0;
  for (const [line] of text.matchAll(/[^\n]*\n|[^\n]+/g)) {
    number++;
    const content = line.trimStart().replace(/\r?\n?$/, "");
    if (content.includes("\r")) throw new TextError(`${source}:${number}: a line ends in CR; use LF or CRLF`);
    if (content === "" || content.startsWith("#")) continue;
    const [, name, value] = /^([^=\s]+)(?:=(.*))?$/s.exec(content) ?? [];
    if (name === undefined)
      throw new TextError(`${source}:${number}: expected NAME=VALUE, without "export" or spaces around the name`);
    yield [name, value, number];
  }
}
