/** A recursive descent parser for CEL. As in cel-go, the parser recognizes macros by name and number of arguments. */
import { lookupTable } from "#lib/base/index.ts";
import type { ListElement, Expr, Macro, StructExpr } from "./ast.ts";
import { CelSyntaxError } from "./errors.ts";
import { type Token, tokenize } from "./lexer.ts";

/** Limits on expressions. Depth is limited because all later stages walk the tree recursively. */
const lengthMax = 100_000;
const depthMax = 250;
const int64Max = 2n ** 63n - 1n;

/** Not allowed as variable names, but allowed as field names. */
const reserved: ReadonlySet<string> = new Set(
  "as break const continue else for function if import let loop package namespace return var void while".split(" "),
);

const relations: ReadonlySet<string> = new Set(["<", "<=", ">=", ">", "==", "!=", "in"]);

/** Each macro has one or more forms, which specify how many names it binds and how many expressions follow them. */
const macros = lookupTable<readonly { macro: Macro; names: number; args: number }[]>({
  all: [
    { macro: "all", names: 1, args: 1 },
    { macro: "all", names: 2, args: 1 },
  ],
  exists: [
    { macro: "exists", names: 1, args: 1 },
    { macro: "exists", names: 2, args: 1 },
  ],
  exists_one: [{ macro: "existsOne", names: 1, args: 1 }],
  existsOne: [{ macro: "existsOne", names: 2, args: 1 }],
  filter: [{ macro: "filter", names: 1, args: 1 }],
  map: [
    { macro: "map", names: 1, args: 1 },
    { macro: "map", names: 1, args: 2 },
  ],
  transformList: [
    { macro: "transformList", names: 2, args: 1 },
    { macro: "transformList", names: 2, args: 2 },
  ],
  transformMap: [
    { macro: "transformMap", names: 2, args: 1 },
    { macro: "transformMap", names: 2, args: 2 },
  ],
  transformMapEntry: [
    { macro: "transformMapEntry", names: 2, args: 1 },
    { macro: "transformMapEntry", names: 2, args: 2 },
  ],
  sortBy: [{ macro: "sortBy", names: 1, args: 1 }],
  optMap: [{ macro: "optMap", names: 1, args: 1 }],
  optFlatMap: [{ macro: "optFlatMap", names: 1, args: 1 }],
});

/** Throws CelSyntaxError. */
export function parseCel(expression: string): Expr {
  if (expression.length > lengthMax) {
    const sizes = `size: ${expression.length}, limit ${lengthMax}`;
    throw new CelSyntaxError(0, `expression code point size exceeds limit: ${sizes}`);
  }
  return new Parser(tokenize(expression)).parse();
}

class Parser {
  readonly #tokens: readonly Token[];
  #position = 0;
  #nesting = 0;

  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens;
  }

  parse(): Expr {
    const expr = this.#expression();
    if (this.#next.kind !== "end") this.#unexpected("extraneous input", "<EOF>");
    return expr;
  }

  #expression(): Expr {
    if (++this.#nesting > depthMax) this.#tooDeep(this.#next.at);
    const condition = this.#logical("||");
    const question = this.#accept("?");
    let expr: Expr = condition;
    if (question) {
      const yes = this.#logical("||");
      this.#expect(":");
      const no = this.#expression();
      const { at } = question;
      expr = { kind: "conditional", condition, yes, no, at, depth: this.#depth(at, [condition, yes, no]) };
    }
    this.#nesting--;
    return expr;
  }

  #logical(operator: "||" | "&&"): Expr {
    const operand = (): Expr => (operator === "||" ? this.#logical("&&") : this.#relation());
    const first = operand();
    const token = this.#accept(operator);
    if (!token) return first;
    const operands = [first, operand()];
    while (this.#accept(operator)) operands.push(operand());
    return { kind: "logical", operator, operands, at: token.at, depth: this.#depth(token.at, operands) };
  }

  #relation(): Expr {
    let left = this.#sum();
    while (relations.has(this.#next.text) && this.#next.kind !== "literal") {
      const { at, text } = this.#take();
      left = this.#call(at, text === "in" ? "@in" : `_${text}_`, undefined, [left, this.#sum()]);
    }
    return left;
  }

  #sum(): Expr {
    let left = this.#product();
    for (let sign = this.#accept("+", "-"); sign; sign = this.#accept("+", "-")) {
      left = this.#call(sign.at, `_${sign.text}_`, undefined, [left, this.#product()]);
    }
    return left;
  }

  #product(): Expr {
    let left = this.#unary();
    for (let sign = this.#accept("*", "/", "%"); sign; sign = this.#accept("*", "/", "%")) {
      left = this.#call(sign.at, `_${sign.text}_`, undefined, [left, this.#unary()]);
    }
    return left;
  }

  /**
   * An even number of signs has no effect. A minus before a number is part of the literal, because the smallest int has
   * no positive counterpart.
   */
  #unary(): Expr {
    const sign = this.#accept("!", "-");
    if (!sign) return this.#member(this.#primary());
    const following = this.#next;
    if (sign.text === "-" && following.kind === "literal" && isSignless(following)) {
      this.#take();
      return this.#member(this.#number(following, sign.at, -1n));
    }
    let count = 1;
    while (this.#accept(sign.text)) count++;
    const operand = this.#member(this.#primary());
    return count % 2 === 0 ? operand : this.#call(sign.at, `${sign.text}_`, undefined, [operand]);
  }

  #member(primary: Expr): Expr {
    let operand = primary;
    for (let token = this.#accept(".", "["); token; token = this.#accept(".", "[")) {
      const isOptional = this.#accept("?") !== undefined;
      if (token.text === "[") {
        const index = this.#expression();
        this.#expect("]");
        operand = this.#call(token.at, isOptional ? "_[?_]" : "_[_]", undefined, [operand, index]);
        continue;
      }
      const name = this.#identifier();
      const opening = isOptional ? undefined : this.#accept("(");
      if (opening) {
        const args = this.#arguments();
        operand = this.#macro(opening.at, name.text, operand, args) ?? this.#call(opening.at, name.text, operand, args);
      } else {
        operand = this.#select(token.at, operand, name.text, isOptional ? "optional" : "value");
      }
    }
    return operand;
  }

  #primary(): Expr {
    const token = this.#take();
    const { at, text } = token;
    if (token.kind === "literal") return this.#number(token, at, 1n);
    if (token.kind === "identifier" && text !== "in") return this.#named(token);
    switch (token.kind === "symbol" ? text : "") {
      case "(": {
        const expr = this.#expression();
        this.#expect(")");
        return expr;
      }
      case "[": {
        const elements = this.#list("]", () => ({
          optional: this.#accept("?") !== undefined,
          value: this.#expression(),
        }));
        return { kind: "list", elements, at, depth: this.#depth(at, elements.map(valueOf)) };
      }
      case "{": {
        const entries = this.#list("}", () => {
          const optional = this.#accept("?") !== undefined;
          const key = this.#expression();
          this.#expect(":");
          return { optional, key, value: this.#expression() };
        });
        const below = entries.flatMap(({ key, value }) => [key, value]);
        return { kind: "map", entries, at, depth: this.#depth(at, below) };
      }
      case ".":
        return this.#named(this.#identifier());
    }
    this.#position--;
    return this.#unexpected("mismatched input", "an expression");
  }

  /** Parses a variable, a function call, or a struct such as `Object.spec{…}`. */
  #named(token: Token): Expr {
    const { at, text } = token;
    const struct = this.#struct(token);
    if (struct) return struct;
    if (reserved.has(text)) throw new CelSyntaxError(at, `reserved identifier: ${text}`);
    const opening = this.#accept("(");
    if (!opening) return { kind: "identifier", name: text, at, depth: 1 };
    const args = this.#arguments();
    const [only] = args;
    if (text !== "has" || args.length !== 1 || !only) return this.#call(opening.at, text, undefined, args);
    if (only.kind !== "select" || only.mode === "test") {
      throw new CelSyntaxError(only.at, "invalid argument to has() macro");
    }
    return { ...only, mode: "test", at: opening.at };
  }

  #struct(first: Token): StructExpr | undefined {
    let end = this.#position;
    let name = first.text;
    while (this.#tokens[end]?.text === "." && this.#tokens[end + 1]?.kind === "identifier") {
      name += `.${this.#tokens[end + 1]!.text}`;
      end += 2;
    }
    const opening = this.#tokens[end];
    if (opening?.kind !== "symbol" || opening.text !== "{") return undefined;
    this.#position = end + 1;
    const fields = this.#list("}", () => {
      const optional = this.#accept("?") !== undefined;
      const field = this.#identifier();
      const colon = this.#expect(":");
      return { optional, name: field.text, at: colon.at, value: this.#expression() };
    });
    return { kind: "struct", name, fields, at: opening.at, depth: this.#depth(opening.at, fields.map(valueOf)) };
  }

  #macro(at: number, name: string, target: Expr, given: readonly Expr[]): Expr | undefined {
    if (name === "bind" && target.kind === "identifier" && target.name === "cel") return this.#bind(at, given);
    const forms = Object.hasOwn(macros, name) ? macros[name]! : [];
    const form = forms.find((each) => each.names + each.args === given.length);
    if (!form) return undefined;
    const names = given.slice(0, form.names).map((each) => {
      if (each.kind === "identifier") return each.name;
      throw new CelSyntaxError(
        each.at,
        form.names === 1 ? "argument must be a simple name" : "argument must be an identifier",
      );
    });
    const args = given.slice(form.names);
    return { kind: "macro", macro: form.macro, target, names, args, at, depth: this.#depth(at, [target, ...args]) };
  }

  #bind(at: number, given: readonly Expr[]): Expr | undefined {
    const [variable, target, ...args] = given;
    if (!variable || !target || args.length !== 1) return undefined;
    if (variable.kind !== "identifier") {
      throw new CelSyntaxError(variable.at, "cel.bind() variable names must be simple identifiers");
    }
    return { kind: "macro", macro: "bind", target, names: [variable.name], args, at, depth: this.#depth(at, given) };
  }

  #arguments(): readonly Expr[] {
    return this.#list(")", () => this.#expression(), false);
  }

  /** Parses items separated by commas up to the closing bracket. */
  #list<Item>(closing: string, item: () => Item, mayTrail = true): readonly Item[] {
    const items: Item[] = [];
    while (!this.#accept(closing)) {
      if (items.length > 0) {
        this.#expect(",");
        if (mayTrail && this.#accept(closing)) break;
      }
      items.push(item());
    }
    return items;
  }

  #number(token: Token & { kind: "literal" }, at: number, sign: bigint): Expr {
    const { value } = token;
    const node = { kind: "literal", at, depth: 1 } as const;
    if (typeof value === "number") return { ...node, value: value * Number(sign) };
    if (typeof value !== "bigint") return { ...node, value };
    if (value > int64Max + (sign < 0n ? 1n : 0n)) throw new CelSyntaxError(at, "invalid int literal");
    return { ...node, value: value * sign };
  }

  #call(at: number, name: string, target: Expr | undefined, args: readonly Expr[]): Expr {
    return { kind: "call", name, target, args, at, depth: this.#depth(at, target ? [target, ...args] : args) };
  }

  #select(at: number, operand: Expr, field: string, mode: "value" | "optional"): Expr {
    return { kind: "select", operand, field, mode, at, depth: this.#depth(at, [operand]) };
  }

  #depth(at: number, below: readonly Expr[]): number {
    const depth = 1 + below.reduce((deepest, each) => Math.max(deepest, each.depth), 0);
    if (depth > depthMax) this.#tooDeep(at);
    return depth;
  }

  #tooDeep(at: number): never {
    throw new CelSyntaxError(at, `expression recursion limit exceeded: ${depthMax}`);
  }

  get #next(): Token {
    return this.#tokens[this.#position]!;
  }

  #take(): Token {
    return this.#tokens[this.#position++]!;
  }

  #accept(...texts: readonly string[]): Token | undefined {
    return this.#next.kind === "symbol" && texts.includes(this.#next.text) ? this.#take() : undefined;
  }

  #expect(text: string): Token {
    return this.#accept(text) ?? this.#unexpected("mismatched input", `'${text}'`);
  }

  #identifier(): Token {
    const isName = this.#next.kind === "identifier" && this.#next.text !== "in";
    return isName ? this.#take() : this.#unexpected("mismatched input", "IDENTIFIER");
  }

  #unexpected(what: string, expected: string): never {
    const { at, text } = this.#next;
    throw new CelSyntaxError(at, `Syntax error: ${what} '${text}' expecting ${expected}`);
  }
}

const valueOf = ({ value }: Pick<ListElement, "value">): Expr => value;

const isSignless = ({ value }: Token & { kind: "literal" }): boolean =>
  typeof value === "bigint" || typeof value === "number";
