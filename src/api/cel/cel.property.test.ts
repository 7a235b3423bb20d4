/**
 * Fuzz test: any expression with any values yields a result, a compile error or an evaluation error, and never crashes
 * or hangs.
 */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  CostBudget,
  compileCel,
  dynType,
  evaluateCel,
  EvaluationError,
  fromJson,
  kubernetesFunctions,
  OutOfBudgetError,
} from "./index.ts";

const environment = { variables: { object: dynType, x: dynType }, functions: kubernetesFunctions };
const object = {
  spec: { replicas: 3, ratio: 0.5, names: ["a", "b"], nested: [{ a: [1] }, null] },
  metadata: { name: "web" },
};

const words = (
  "object x spec replicas names nested metadata name ratio true false null 0 1 -1 2.5 3u 9223372036854775807 '' 'a' 'web' b'x' " +
  "'[a-z]+' '1h' '2024-01-01T00:00:00Z' ( ) [ ] { } , : . .? ? + - * / % < <= == != && || ! in has( all( exists( map( filter( " +
  "size( type( int( string( dyn( duration( timestamp( .size() .matches( .split( .join() .replace( .sum() .sort() .format( " +
  ".orValue( .transformMap( optional.of( optional.none() quantity( url( ip( cidr( semver( lists.range( sets.contains( " +
  ".lowerAscii() .substring( .indexOf( .flatten() .distinct() .reverse() .getFullYear() .find( .findAll("
).split(" ");

/** Compiles and evaluates an expression, and returns the kind of outcome. */
function outcomeOf(expression: string): "refused" | "answered" | "failed" {
  const { program } = compileCel(expression, environment);
  if (!program) return "refused";
  try {
    evaluateCel(program, { object: fromJson(object, dynType), x: 5n }, new CostBudget(20_000));
    return "answered";
  } catch (error) {
    expect([expression, error]).toEqual([expression, expect.any(Error)]);
    if (error instanceof EvaluationError || error instanceof OutOfBudgetError) return "failed";
    throw new Error(`${expression} broke the evaluator`, { cause: error });
  }
}

test("arbitrary text causes no unexpected exception", async () => {
  // Includes lone surrogates.
  const units = fc.array(fc.oneof(fc.nat(0x7f), fc.nat(0xffff)), { maxLength: 60 });
  await fc.assert(
    fc.property(units, (codes) => {
      outcomeOf(String.fromCharCode(...codes));
    }),
    { numRuns: 2000 },
  );
});

test("random token sequences cause no unexpected exception", async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom(...words), { maxLength: 12 }), (parts) => {
      outcomeOf(parts.join(" "));
    }),
    { numRuns: 2000 },
  );
});

test("random valid expressions cause no unexpected exception", async () => {
  const outcomes = new Set<string>();
  const literal = fc.constantFrom(
    ..."object x object.spec object.spec.names object.spec.nested object.spec.replicas object.metadata.name v 1 0 -3 2.5 7u".split(
      " ",
    ),
    ..."'' 'ab' b'x' true null [] {} [1,2] {'a':1} '[a-z]+' '(' duration('1h') timestamp(0) optional.none() int".split(
      " ",
    ),
  );
  const binary = fc.constantFrom("+", "-", "*", "/", "%", "<", "<=", ">", ">=", "==", "!=", "&&", "||", "in");
  const functions = fc.constantFrom(
    ..."size type int uint double string bytes bool dyn duration timestamp quantity isQuantity url isURL ip isIP cidr semver".split(
      " ",
    ),
    ..."lists.range optional.of optional.ofNonZeroValue strings.quote -".split(" "),
  );
  const methods = fc.constantFrom(
    ..."size sum min max sort isSorted reverse distinct flatten join trim lowerAscii hasValue value getHours getQuery".split(
      " ",
    ),
  );
  const methodsOfOne = fc.constantFrom(
    ..."contains startsWith matches split join charAt indexOf lastIndexOf substring format find findAll orValue or add flatten".split(
      " ",
    ),
  );
  const macros = fc.constantFrom("all", "exists", "exists_one", "map", "filter", "sortBy", "optMap");
  const pairs = fc.constantFrom("all", "exists", "transformList", "transformMap");
  const { expression } = fc.letrec<{ expression: string }>((tie) => {
    const any = tie("expression");
    return {
      expression: fc.oneof(
        { maxDepth: 4 },
        literal,
        fc.tuple(any, binary, any).map(([a, operator, b]) => `(${a} ${operator} ${b})`),
        fc.tuple(functions, any).map(([name, a]) => `${name}(${a})`),
        fc.tuple(any, methods).map(([a, name]) => `dyn(${a}).${name}()`),
        fc.tuple(any, methodsOfOne, any).map(([a, name, b]) => `dyn(${a}).${name}(dyn(${b}))`),
        fc.tuple(any, macros, any).map(([a, name, b]) => `dyn(${a}).${name}(v, dyn(${b}))`),
        fc.tuple(any, pairs, any).map(([a, name, b]) => `dyn(${a}).${name}(x, v, dyn(${b}))`),
        fc.tuple(any, any).map(([a, b]) => `dyn(${a})[dyn(${b})]`),
        fc.tuple(any, any).map(([a, b]) => `dyn(${a})[?dyn(${b})]`),
        fc.tuple(any, any, any).map(([a, b, c]) => `(dyn(${a}) ? dyn(${b}) : dyn(${c}))`),
        fc.tuple(any, any).map(([a, b]) => `{dyn(${a}): dyn(${b}), 'k': dyn(${b})}`),
        any.map((a) => `has(dyn(${a}).spec)`),
        any.map((a) => `dyn(${a}).?spec.names`),
      ),
    };
  });
  const program = expression.map((each) => `[dyn(1)].map(v, dyn(${each}))`);
  await fc.assert(
    fc.property(program, (text) => {
      outcomes.add(outcomeOf(text));
    }),
    { numRuns: 2000 },
  );
  expect([...outcomes].sort()).toEqual(["answered", "failed", "refused"]);
});
