/** Splits an expression into tokens. */
import { lookupTable } from "#lib/base/index.ts";
import { CelSyntaxError } from "./errors.ts";
import { type CelScalar, Uint } from "./values.ts";

export type Token =
  | { readonly kind: "literal"; readonly at: number; readonly text: string; readonly value: CelScalar }
  | { readonly kind: "identifier" | "symbol" | "end"; readonly at: number; readonly text: string };

const skipped = /(?:[ \t\r\n\f]|\/\/[^\n]*)*/y;
const identifier = /[A-Za-z_][A-Za-z0-9_]*/y;
const number = /0[xX][0-9a-fA-F]+[uU]?|\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\d+[uU]?/y;
const symbol = /&&|\|\||==|!=|<=|>=|[-+*/%<>!?:.,()[\]{}]/y;
const quote = /([rR]?[bB]?|[bB][rR])("""|'''|"|')/y;
const escape = /\\(?:[abfnrtv\\?"'`]|x[0-9a-fA-F]{2}|X[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-3][0-7]{2})/y;

const uint64Max = 2n ** 64n - 1n;
const keywords = lookupTable<CelScalar>({ true: true, false: false, null: null });
const controls = lookupTable<number>({ a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11 });

export function tokenize(source: string): readonly Token[] {
  const tokens: Token[] = [];
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    return pattern.exec(source);
  };
  for (;;) {
    at += take(skipped)![0].length;
    if (at >= source.length) break;
    const opening = take(quote);
    if (opening) {
      const token = readString(source, at, opening);
      tokens.push(token);
      at += token.text.length;
      continue;
    }
    const word = take(identifier)?.[0];
    const digits = word === undefined ? take(number)?.[0] : undefined;
    const text = word ?? digits ?? take(symbol)?.[0];
    if (text === undefined) {
      const found = String.fromCodePoint(source.codePointAt(at)!);
      throw new CelSyntaxError(at, `Syntax error: token recognition error at: '${found}'`);
    }
    if (digits !== undefined) tokens.push({ kind: "literal", at, text, value: readNumber(digits, at) });
    else if (word === undefined) tokens.push({ kind: "symbol", at, text });
    else if (Object.hasOwn(keywords, word)) tokens.push({ kind: "literal", at, text, value: keywords[word]! });
    else tokens.push({ kind: "identifier", at, text });
    at += text.length;
  }
  tokens.push({ kind: "end", at: source.length, text: "<EOF>" });
  return tokens;
}

/** Does not check the range of ints: the parser does, because the range depends on the sign before the number. */
function readNumber(text: string, at: number): CelScalar {
  if (/[uU]$/.test(text)) {
    const value = BigInt(text.slice(0, -1));
    if (value > uint64Max) throw new CelSyntaxError(at, "invalid uint literal");
    return new Uint(value);
  }
  if (/^(0[xX]|\d+$)/.test(text)) return BigInt(text);
  const value = Number(text);
  if (!Number.isFinite(value)) throw new CelSyntaxError(at, "invalid double literal");
  return value;
}

function readString(source: string, at: number, [opening, prefix = "", mark = ""]: RegExpExecArray): Token {
  const isRaw = /r/i.test(prefix);
  const isBytes = /b/i.test(prefix);
  const pieces: (string | number)[] = [];
  let position = at + opening.length;
  while (!source.startsWith(mark, position)) {
    const character = source[position];
    if (character === undefined || (mark.length === 1 && (character === "\n" || character === "\r"))) {
      throw new CelSyntaxError(at, `Syntax error: token recognition error at: '${source.slice(at, position)}'`);
    }
    if (character !== "\\" || isRaw) {
      // In a raw string a backslash is an ordinary character, but a quote after it does not end the string.
      const length = character === "\\" && position + 1 < source.length ? 2 : 1;
      pieces.push(source.slice(position, position + length));
      position += length;
      continue;
    }
    escape.lastIndex = position;
    const sequence = escape.exec(source)?.[0];
    if (!sequence)
      throw new CelSyntaxError(at, `Syntax error: token recognition error at: '${source.slice(at, position + 2)}'`);
    pieces.push(readEscape(sequence, isBytes, at));
    position += sequence.length;
  }
  const text = source.slice(at, position + mark.length);
  return { kind: "literal", at, text, value: isBytes ? joinBytes(pieces) : pieces.join("") };
}

/** Returns the character of an escape sequence, or the value of a single byte in a bytes literal. */
function readEscape(sequence: string, isBytes: boolean, at: number): string | number {
  const letter = sequence[1]!;
  const control = controls[letter];
  if (control !== undefined) return String.fromCharCode(control);
  if (sequence.length === 2) return letter;
  const isOctal = /[0-3]/.test(letter);
  const code = isOctal ? Number.parseInt(sequence.slice(1), 8) : Number.parseInt(sequence.slice(2), 16);
  if (isBytes && sequence.length === 4) return code;
  if (isBytes || code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) {
    throw new CelSyntaxError(at, isBytes ? "invalid bytes literal" : "invalid string literal");
  }
  return String.fromCodePoint(code);
}

function joinBytes(pieces: readonly (string | number)[]): Uint8Array {
  const encoder = new TextEncoder();
  return new Uint8Array(pieces.flatMap((piece) => (typeof piece === "number" ? [piece] : [...encoder.encode(piece)])));
}
