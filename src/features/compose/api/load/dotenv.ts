/** Parses `.env` and `env_file` as Docker Compose does. `util.parseEnv` and the dotenv packages do not interpolate. */
import { getKey, lookupTable, parseEnvLines } from "#lib/base/index.ts";
import { ComposeError, orComposeError, TooLargeError } from "../diagnostics.ts";
import { interpolate, type Variables } from "./interpolate.ts";
import type { Environment, ProjectFileSystem } from "../model.ts";
import { LoadBudget } from "./budget.ts";

const skipped = /(?:\s|#.*)*/y;
const assignment = /(?:export[ \t]+)?([\p{L}\p{N}_.\-[\]]+)[ \t]*(?:([=:])[ \t]*|(?=\r?\n|$))/uy;
const quoted = /"((?:\\[^]|[^"\\])*)"|'((?:\\[^]|[^'\\])*)'/y;
const restOfLine = /.*/y;
const escapes = lookupTable<string>({
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  $: "$$",
  '"': '"',
  "\\": "\\",
});

/**
 * Values may reference `outer` and earlier lines, and `outer` wins. A bare name takes its value from `outer`. Throws a
 * ComposeError with the file and line.
 */
export function parseDotenv(file: string, text: string, outer: Variables): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  const variables: Variables = { ...outer, get: (name) => outer.get(name) ?? values.get(name) };
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    at += match?.[0].length ?? 0;
    return match;
  };
  const takeValue = (): string => {
    if (text[at] !== '"' && text[at] !== "'") {
      return interpolate(take(restOfLine)![0].split(" #")[0].trimEnd(), variables);
    }
    const [, double, single] = take(quoted) ?? [];
    if (single !== undefined) return single.replaceAll("\\'", "'");
    if (double === undefined) throw new ComposeError("unterminated quote");
    return interpolate(
      double.replace(/\\(.)/g, (whole, letter: string) => escapes[letter] ?? whole),
      variables,
    );
  };
  try {
    for (take(skipped); at < text.length; take(skipped)) {
      const [, name, separator] = take(assignment) ?? [];
      if (name === undefined) throw new ComposeError("expected NAME=VALUE, without spaces in the name");
      const value = separator === undefined ? outer.get(name) : takeValue();
      if (value !== undefined) values.set(name, value);
    }
  } catch (error) {
    if (!(error instanceof ComposeError) || error instanceof TooLargeError) throw error;
    throw new ComposeError(`${file}:${text.slice(0, at).split("\n").length}: ${error.message}`, { cause: error });
  }
  return values;
}

/** With `format: raw`, quotes and variables in values are taken literally. */
export function parseRawEnv(file: string, text: string, outer: Variables): ReadonlyMap<string, string> {
  const lines = orComposeError(() => [...parseEnvLines(text, file)]);
  return new Map(
    lines.flatMap(([name, value = outer.get(name)]) => (value === undefined ? [] : [[name, value] as const])),
  );
}

/** Returns the variables of one file. `shell` only fills references. Throws ComposeError, also if one is unset. */
export function readEnvFile(files: ProjectFileSystem, path: string, shell: Environment): ReadonlyMap<string, string> {
  const budget = new LoadBudget();
  const text = budget.read(files, path);
  if (text === undefined) throw new ComposeError(`the env file ${path} does not exist`);
  const onUnset = () => {
    throw new ComposeError("the value refers to a variable that is not set; for a literal $, use single quotes");
  };
  return parseDotenv(path, text, { get: (name) => getKey(shell, name), onUnset, budget });
}
