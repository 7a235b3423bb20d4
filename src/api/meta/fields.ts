/** Field selectors, `?fieldSelector=a.b=c,d!=e`. Values may escape `\`, `,` and `=` with a backslash. */
import { getKey } from "#lib/base/index.ts";
import { badRequest } from "./status.ts";

export interface FieldRequirement {
  readonly field: string;
  readonly operator: "=" | "!=";
  readonly value: string;
}

export type FieldSelector = readonly FieldRequirement[];

/** Throws BadRequest with upstream's message if the text is not a selector. */
export function parseFieldSelector(text: string): FieldSelector {
  const requirements: FieldRequirement[] = [];
  for (const term of splitTerms(text)) {
    if (term === "") continue;
    const match = findOperator(term);
    if (!match) throw badRequest(`invalid selector: '${text}'; can't understand '${term}'`);
    const value = unescape(term.slice(match.end));
    if (value === undefined)
      throw badRequest(`invalid field selector: unescaped character in value: ${term.slice(match.end)}`);
    requirements.push({ field: term.slice(0, match.start), operator: match.operator, value });
  }
  return requirements.sort((a, b) => (a.field < b.field ? -1 : a.field > b.field ? 1 : 0));
}

/** `fields` are the result of ResourceDefinition.selectableFields, metadata.name and metadata.namespace. */
export function fieldsMatch(selector: FieldSelector, fields: Readonly<Record<string, string>>): boolean {
  for (const { field, operator, value } of selector) {
    const equal = (getKey(fields, field) ?? "") === value;
    if (equal !== (operator === "=")) return false;
  }
  return true;
}

export function formatFieldSelector(selector: FieldSelector): string {
  return selector.map((each) => `${each.field}${each.operator}${escapeFieldValue(each.value)}`).join(",");
}

export function escapeFieldValue(value: string): string {
  return value.replace(/[\\,=]/g, (character) => `\\${character}`);
}

/**
 * Returns the value that the selector requires for a field (`x` for `metadata.name=x`), which lets a single get replace
 * a list.
 */
export function exactFieldValue(selector: FieldSelector, field: string): string | undefined {
  return selector.find((each) => each.field === field && each.operator === "=")?.value;
}

/** Throws BadRequest if the selector has a field that is not in `supported`. */
export function checkFieldSelector(selector: FieldSelector, supported: ReadonlySet<string>): void {
  for (const { field } of selector) {
    if (field !== "metadata.name" && field !== "metadata.namespace" && !supported.has(field)) {
      throw badRequest(`field label not supported: ${field}`);
    }
  }
}

function splitTerms(text: string): string[] {
  const terms: string[] = [];
  let start = 0;
  for (let i = 0; i < text.length; i++) {
    if (text[i] === "\\") i++;
    else if (text[i] === ",") {
      terms.push(text.slice(start, i));
      start = i + 1;
    }
  }
  terms.push(text.slice(start));
  return terms;
}

function findOperator(term: string): { start: number; end: number; operator: "=" | "!=" } | undefined {
  const match = /!=|==|=/.exec(term);
  if (!match) return undefined;
  const operator = match[0] === "!=" ? "!=" : "=";
  return { start: match.index, end: match.index + match[0].length, operator };
}

function unescape(text: string): string | undefined {
  let value = "";
  for (let i = 0; i < text.length; i++) {
    const character = text[i] as string;
    if (character === "\\") {
      const next = text[++i];
      if (next === undefined || !"\\,=".includes(next)) return undefined;
      value += next;
    } else if (character === "," || character === "=") {
      return undefined;
    } else {
      value += character;
    }
  }
  return value;
}
