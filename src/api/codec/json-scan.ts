/**
 * Finds what JSON.parse does not report: duplicate keys, and syntax errors with Go's messages. `countKeys` is a cheap
 * check for every body. The scanner runs only if that check finds extra keys, or if JSON.parse fails.
 */

export const jsonDepthMax = 1000;

/**
 * Counts the object keys in valid JSON text. A count higher than the parsed object's means that there are duplicates.
 */
export function countKeys(text: string): number {
  let count = 0;
  let at = text.indexOf('"');
  while (at >= 0) {
    const end = endOfString(text, at);
    at = end;
    let code = text.charCodeAt(at);
    while (code === 0x20 || code === 0x0a || code === 0x0d || code === 0x09) code = text.charCodeAt(++at);
    if (code === 0x3a) count++;
    at = text.indexOf('"', at);
  }
  return count;
}

/** Returns the index after the closing quote of the string that starts at `start`. */
function endOfString(text: string, start: number): number {
  let end = text.indexOf('"', start + 1);
  while (end > 0 && text.charCodeAt(end - 1) === 0x5c) {
    let slashes = 1;
    while (text.charCodeAt(end - 1 - slashes) === 0x5c) slashes++;
    if (slashes % 2 === 0) break;
    end = text.indexOf('"', end + 1);
  }
  return end < 0 ? text.length : end + 1;
}

export interface JsonScan {
  /** Paths such as `spec.containers[0].image`, in order of appearance. */
  readonly duplicates: readonly string[];
  /** Why the text is not JSON, without a prefix. */
  readonly error: string | undefined;
}

class SyntaxProblem extends Error {}

export function scanJson(text: string): JsonScan {
  const scanner = new Scanner(text);
  try {
    scanner.document();
    return { duplicates: scanner.duplicates, error: undefined };
  } catch (error) {
    if (!(error instanceof SyntaxProblem)) throw error;
    return { duplicates: scanner.duplicates, error: error.message };
  }
}

class Scanner {
  readonly duplicates: string[] = [];
  readonly #text: string;
  #at = 0;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
  }

  document(): void {
    this.#value("");
    if (this.#peek() !== "") this.#invalid("after top-level value");
  }

  #value(path: string): void {
    const next = this.#peek();
    if (next === "{") this.#nested(() => this.#object(path));
    else if (next === "[") this.#nested(() => this.#array(path));
    else if (next === '"') this.#string();
    else if (next === "-" || (next >= "0" && next <= "9")) this.#number();
    else this.#literal();
  }

  #nested(read: () => void): void {
    if (++this.#depth > jsonDepthMax) throw new SyntaxProblem("exceeded max depth");
    this.#at++;
    read();
    this.#at++;
    this.#depth--;
  }

  #object(path: string): void {
    if (this.#peek() === "}") return;
    const seen = new Set<string>();
    for (;;) {
      if (this.#peek() !== '"') this.#invalid("looking for beginning of object key string");
      const key = this.#string();
      const child = path === "" ? key : `${path}.${key}`;
      if (seen.has(key)) this.duplicates.push(child);
      seen.add(key);
      if (this.#peek() !== ":") this.#invalid("after object key");
      this.#at++;
      this.#value(child);
      const next = this.#peek();
      if (next === "}") return;
      if (next !== ",") this.#invalid("after object key:value pair");
      this.#at++;
    }
  }

  #array(path: string): void {
    if (this.#peek() === "]") return;
    for (let index = 0; ; index++) {
      this.#value(`${path}[${index}]`);
      const next = this.#peek();
      if (next === "]") return;
      if (next !== ",") this.#invalid("after array element");
      this.#at++;
    }
  }

  #string(): string {
    const start = this.#at;
    const end = endOfString(this.#text, start);
    const raw = this.#text.slice(start, end);
    if (raw.length < 2 || !raw.endsWith('"')) this.#end();
    this.#at = end;
    try {
      return JSON.parse(raw) as string;
    } catch {
      for (this.#at = start + 1; this.#at < end; this.#at++) {
        const char = this.#text[this.#at]!;
        if (char < " ") this.#invalid("in string literal");
        if (char !== "\\") continue;
        this.#at++;
        if (!'"\\/bfnrtu'.includes(this.#text[this.#at] ?? "")) this.#invalid("in string escape code");
        if (this.#text[this.#at] === "u") this.#hex();
      }
      throw new SyntaxProblem("invalid string literal");
    }
  }

  #hex(): void {
    for (let digit = 0; digit < 4; digit++) {
      this.#at++;
      if (!/[0-9a-fA-F]/.test(this.#text[this.#at] ?? "")) this.#invalid("in \\u hexadecimal character escape");
    }
  }

  #number(): void {
    const rest = /^-?(?:0|[1-9]\d*)?(?:\.\d*)?(?:[eE][+-]?\d*)?/.exec(this.#text.slice(this.#at, this.#at + 400))![0];
    this.#at += rest.length;
    if (/^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/.test(rest)) return;
    this.#invalid(rest.endsWith("-") ? "in numeric literal" : "after decimal point in numeric literal");
  }

  #literal(): void {
    const start = this.#text[this.#at] ?? "";
    const word = start === "t" ? "true" : start === "f" ? "false" : start === "n" ? "null" : undefined;
    if (word === undefined) this.#invalid("looking for beginning of value");
    for (const expected of word) {
      if (this.#text[this.#at] !== expected) this.#invalid(`in literal ${word} (expecting '${expected}')`);
      this.#at++;
    }
  }

  /** Skips white space and returns the next character, or "" at the end. */
  #peek(): string {
    while (" \n\r\t".includes(this.#text[this.#at] ?? "x")) this.#at++;
    return this.#text[this.#at] ?? "";
  }

  #invalid(where: string): never {
    const char = this.#text[this.#at];
    if (char === undefined) this.#end();
    throw new SyntaxProblem(`invalid character ${quoted(char)} ${where}`);
  }

  #end(): never {
    throw new SyntaxProblem("unexpected end of JSON input");
  }
}

function quoted(char: string): string {
  if (char === "'") return String.raw`'\''`;
  if (char === '"') return `'"'`;
  return `'${JSON.stringify(char).slice(1, -1)}'`;
}
