/** Parses the subset of the shell language that manifests commonly use (POSIX, Shell Command Language, 2.9). Pure. */

/** `joint` is the operator that connects an item to the previous one. */
export type ShellScript = readonly { readonly joint: Joint; readonly pipeline: readonly ShellCommand[] }[];
type Joint = ";" | "&&" | "||";

export type ShellCommand =
  | { readonly type: "simple"; readonly words: readonly ShellWord[]; readonly redirections: readonly Redirection[] }
  | { readonly type: "while" | "until"; readonly condition: ShellScript; readonly body: ShellScript }
  | { readonly type: "for"; readonly name: string; readonly words: readonly ShellWord[]; readonly body: ShellScript }
  | {
      readonly type: "if";
      readonly condition: ShellScript;
      readonly body: ShellScript;
      readonly otherwise: ShellScript;
    };

export type ShellWord = readonly (Part & { readonly isQuoted: boolean })[];
type Part =
  | { readonly type: "text"; readonly text: string }
  | { readonly type: "variable"; readonly name: string }
  | { readonly type: "output"; readonly script: ShellScript };

export interface Redirection {
  readonly stream: "out" | "error";
  /** With `>&`, the target is a file descriptor number. */
  readonly operator: ">" | ">>" | ">&";
  readonly target: ShellWord;
}

export class ShellSyntaxError extends Error {}

/** Throws a ShellSyntaxError. */
export function parseScript(text: string): ShellScript {
  const parser = new Parser(text);
  const script = parser.script();
  parser.expectEnd();
  return script;
}

const depthMax = 20;
const keywordEnd = String.raw`(?=[\s;&|)]|$)`;
const closingWord = new RegExp(String.raw`\)|$|(?:do|done|then|else|fi)${keywordEnd}`, "y");
const openingWord = new RegExp(`(?:while|until|for|if)${keywordEnd}`, "y");

class Parser {
  readonly #text: string;
  #at = 0;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
  }

  script(): ShellScript {
    if (++this.#depth > depthMax) throw new ShellSyntaxError("the commands are nested too deeply");
    const items: ShellScript[number][] = [];
    for (let joint: Joint | undefined = ";"; joint !== undefined;) {
      this.#skipLines();
      if (joint === ";" && this.#peek(closingWord)) break;
      items.push({ joint, pipeline: this.#pipeline() });
      this.#skipBlanks();
      joint = this.#take(/&&|\|\||[;\n]/y)?.replace("\n", ";") as Joint | undefined;
    }
    this.#depth--;
    return items;
  }

  expectEnd(): void {
    if (this.#at < this.#text.length) throw this.#unexpected();
  }

  #pipeline(): ShellCommand[] {
    const commands = [this.#command()];
    while (this.#take(/[ \t]*\|(?!\|)\s*/y)) commands.push(this.#command());
    return commands;
  }

  #command(): ShellCommand {
    const keyword = this.#take(openingWord);
    if (keyword === undefined) return this.#simple();
    if (keyword === "for") {
      const name = this.#take(/\s+[A-Za-z_]\w*/y)?.trim() ?? "";
      this.#expect("in");
      const { words } = this.#simple();
      this.#take(/;/y);
      return { type: "for", name, words, body: this.#loopBody() };
    }
    const condition = this.script();
    if (keyword !== "if") return { type: keyword as "while" | "until", condition, body: this.#loopBody() };
    this.#expect("then");
    const body = this.script();
    const otherwise = this.#take(/else/y) ? this.script() : [];
    this.#expect("fi");
    return { type: "if", condition, body, otherwise };
  }

  #loopBody(): ShellScript {
    this.#expect("do");
    const body = this.script();
    this.#expect("done");
    return body;
  }

  #simple(): ShellCommand & { readonly type: "simple" } {
    const words: ShellWord[] = [];
    const redirections: Redirection[] = [];
    for (;;) {
      this.#skipBlanks();
      const arrow = this.#take(/[12]?>[>&]?/y);
      if (arrow) this.#skipBlanks();
      const word = this.#word();
      if (word.length === 0) {
        if (arrow || words.length + redirections.length === 0) throw this.#unexpected();
        return { type: "simple", words, redirections };
      }
      const operator = arrow?.replace(/^\d/, "") as Redirection["operator"] | undefined;
      if (operator) redirections.push({ stream: arrow![0] === "2" ? "error" : "out", operator, target: word });
      else words.push(word);
    }
  }

  #word(): ShellWord {
    const parts: ShellWord[number][] = [];
    for (let isQuoted = false; ;) {
      if (this.#take(/"/y)) {
        isQuoted = !isQuoted;
        parts.push({ type: "text", text: "", isQuoted: true });
        continue;
      }
      const single = isQuoted ? undefined : this.#take(/'[^']*'/y);
      const part: Part | undefined = single ? { type: "text", text: single.slice(1, -1) } : this.#part(isQuoted);
      if (part) parts.push({ ...part, isQuoted });
      else if (isQuoted || this.#peek(/'/y)) throw new ShellSyntaxError("a quotation mark is not closed");
      else return parts;
    }
  }

  #part(isQuoted: boolean): Part | undefined {
    if (this.#take(/\$\((?!\()/y)) {
      const script = this.script();
      if (!this.#take(/\)/y)) throw this.#unexpected();
      return { type: "output", script };
    }
    const variable = this.#take(/\$(?:\w+|\?|\{\w+\})/y);
    if (variable) return { type: "variable", name: variable.replaceAll(/[${}]/g, "") };
    const escaped = this.#take(isQuoted ? /\\["$\\]/y : /\\[^\n]/y);
    const text = escaped?.slice(1) ?? this.#take(isQuoted ? /[^"$\\]+|[$\\]/y : /[^\s"'$\\;&|<>()`]+|\$/y);
    return text === undefined ? undefined : { type: "text", text };
  }

  #expect(keyword: string): void {
    this.#skipLines();
    if (!this.#take(new RegExp(keyword + keywordEnd, "y"))) throw new ShellSyntaxError(`"${keyword}" is missing`);
  }

  #unexpected(): ShellSyntaxError {
    const rest = this.#text.slice(this.#at, this.#at + 12);
    return new ShellSyntaxError(rest ? `this small shell does not understand "${rest}"` : "the command ends too early");
  }

  #skipBlanks(): void {
    this.#take(/(?:[ \t]|\\\n)*(?:#.*)?/y);
  }

  #skipLines(): void {
    do this.#skipBlanks();
    while (this.#take(/\n/y));
  }

  #peek(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text);
  }

  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const [found] = pattern.exec(this.#text) ?? [];
    this.#at += found?.length ?? 0;
    return found;
  }
}
