/**
 * JSONPath in kubectl's syntax, for printer columns and `-o jsonpath`: `.status.conditions[?(@.type=="Ready")].status`,
 * `.spec.ports[*].name`, `.metadata.annotations.example\.com/owner`, `.items[-1:]`.
 */
import { isJsonObject, lookupTable } from "#lib/base/index.ts";

type Step = (values: readonly unknown[]) => unknown[];

export type JsonPath = (object: unknown) => readonly unknown[];

/** Called for an index outside its list, which otherwise matches nothing. */
type OnBadIndex = (index: number, length: number) => void;

/** Returns undefined if the text is not a valid path. */
export function parseJsonPath(text: string, onBadIndex?: OnBadIndex): JsonPath | undefined {
  const steps: Step[] = [];
  let rest = text;
  while (rest !== "") {
    const found = readStep(rest, onBadIndex);
    if (found === undefined) return undefined;
    steps.push(found.step);
    rest = rest.slice(found.length);
  }
  return (object) => steps.reduce<readonly unknown[]>((values, step) => step(values), [object]);
}

interface ReadStep {
  readonly step: Step;
  readonly length: number;
}

function readStep(text: string, onBadIndex: OnBadIndex | undefined): ReadStep | undefined {
  const field = /^(\.{0,2})((?:\\.|[^.[\\\s])+)/.exec(text);
  if (field) {
    const name = field[2]!.replaceAll(/\\(.)/g, "$1");
    const step = name === "*" ? everything : fieldStep(name);
    return { step: field[1] === ".." ? (values) => step(values.flatMap(deep)) : step, length: field[0].length };
  }
  const bracket = /^\.?\[((?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\]"'])*)\]/.exec(text);
  if (bracket) {
    const step = readBracket(bracket[1]!.trim() || "0", onBadIndex);
    return step && { step, length: bracket[0].length };
  }
  return text === "." ? { step: (values) => [...values], length: 1 } : undefined;
}

const fieldStep =
  (name: string): Step =>
  (values) =>
    values.flatMap((value) => (isJsonObject(value) && Object.hasOwn(value, name) ? [value[name]] : []));

const everything: Step = (values) =>
  values.flatMap((value) =>
    Array.isArray(value) ? (value as unknown[]) : isJsonObject(value) ? Object.values(value) : [],
  );

function deep(value: unknown): unknown[] {
  const inside = Array.isArray(value) ? (value as unknown[]) : isJsonObject(value) ? Object.values(value) : [];
  return [value, ...inside.flatMap(deep)];
}

function readBracket(text: string, onBadIndex: OnBadIndex | undefined): Step | undefined {
  if (text === "*") return everything;
  const filter = /^\?\((.*)\)$/s.exec(text);
  if (filter) return readFilter(filter[1]!.trim());
  const slice = /^(-?\d*):(-?\d*)(?::(\d+))?$/.exec(text);
  if (slice) {
    const [, from = "", to = "", by = ""] = slice;
    return (values) =>
      values.flatMap((value) => {
        if (!Array.isArray(value)) return [];
        const part = value.slice(from === "" ? 0 : Number(from), to === "" ? undefined : Number(to)) as unknown[];
        return by === "" ? part : part.filter((_, index) => index % Number(by) === 0);
      });
  }
  const names = text.split(",").map((part) => part.trim());
  if (names.every((name) => /^-?\d+$/.test(name))) {
    return (values) =>
      values.flatMap((value) => {
        if (!Array.isArray(value)) return [];
        return names.flatMap((name) => {
          const found: unknown = value.at(Number(name));
          if (found === undefined) onBadIndex?.(Number(name), value.length);
          return found === undefined ? [] : [found];
        });
      });
  }
  const keys = names.map(readQuoted);
  if (keys.some((key) => key === undefined)) return undefined;
  return (values) => keys.flatMap((key) => quotedStep(key!, values));
}

/** A quoted name is a key or, as in `['metadata.name']`, a path. */
function quotedStep(name: string, values: readonly unknown[]): readonly unknown[] {
  const found = fieldStep(name)(values);
  return found.length > 0 ? found : name.split(".").reduce((inner, field) => fieldStep(field)(inner), values);
}

function readQuoted(text: string): string | undefined {
  const match = /^(["'])(.*)\1$/s.exec(text);
  return match ? match[2]!.replaceAll(/\\(.)/g, "$1") : undefined;
}

const comparisons = lookupTable<(a: unknown, b: unknown) => boolean>({
  "==": (a, b) => a === b,
  "!=": (a, b) => a !== b,
  "<": (a, b) => typeof a === typeof b && (a as number) < (b as number),
  "<=": (a, b) => typeof a === typeof b && (a as number) <= (b as number),
  ">": (a, b) => typeof a === typeof b && (a as number) > (b as number),
  ">=": (a, b) => typeof a === typeof b && (a as number) >= (b as number),
});

/** Reads a comparison such as `@.type=="Ready"`, or `@.port`, which means that the field exists. */
function readFilter(text: string): Step | undefined {
  const match = /^@(.*?)\s*(?:(==|!=|<=|>=|<|>)\s*(.+))?$/s.exec(text);
  const path = match && parseJsonPath(match[1]!);
  if (!match || !path) return undefined;
  const [, , operator, operand = ""] = match;
  const other = operator === undefined ? undefined : readOperand(operand.trim());
  if (operator !== undefined && other === undefined) return undefined;
  const holds = (element: unknown): boolean => {
    const found = path(element);
    if (other === undefined) return found.length > 0;
    const [right] = other(element);
    return found.length > 0 && comparisons[operator!]!(found[0], right);
  };
  return (values) => values.flatMap((value) => (Array.isArray(value) ? value.filter(holds) : []));
}

function readOperand(text: string): JsonPath | undefined {
  if (text.startsWith("@")) return parseJsonPath(text.slice(1));
  const quoted = readQuoted(text);
  if (quoted !== undefined) return () => [quoted];
  if (text === "true" || text === "false") return () => [text === "true"];
  return /^-?\d+(\.\d+)?$/.test(text) ? () => [Number(text)] : undefined;
}
