/** The output formats that take a template: `-o jsonpath=…`, `-o go-template=…` and `-o custom-columns=…`. */
import type { KubeObject } from "#api/index.ts";
import { parseFieldPath } from "../arguments/field-path.ts";
import { UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { formatData, withSortedKeys } from "./format.ts";
import { formatGoValue, parseGoTemplate } from "./go-template.ts";
import { parseJsonPathTemplate } from "./json-path-template.ts";
import { TablePrinter } from "./table.ts";

export const templateFormats = ["jsonpath=", "go-template="] as const;

export interface TemplateOptions {
  readonly output?: string;
  /** The template, if `output` does not contain it. */
  readonly template?: string;
}

export type Template = (data: unknown) => string;

/** Compiles the template for `-o jsonpath` or `-o go-template`. Returns undefined for other formats. */
export async function templateOf(
  io: Io,
  { template, output = template && "go-template" }: TemplateOptions,
): Promise<Template | undefined> {
  const [, language, variant, given = template] =
    /^(jsonpath|go-template|template)(-file|-as-json)?(?:=(.*))?$/s.exec(output ?? "") ?? [];
  if (language === undefined) return undefined;
  if (!given) throw new UsageError(`specify a template, as in -o ${language}=TEMPLATE`);

  if (variant === "-as-json") {
    const path = parseFieldPath(given);
    return (data) => formatData(path(withSortedKeys(data)), "json");
  }
  const text = variant === "-file" ? await io.files.readText(given, io.signal) : given;
  return language === "jsonpath" ? parseJsonPathTemplate(text) : parseGoTemplate(text);
}

/** Compiles `-o custom-columns`, or returns undefined for other formats. Only the first call prints the headings. */
export async function customColumnsOf(
  io: Io,
  { output = "", headers }: { readonly output?: string; readonly headers: boolean },
): Promise<((objects: readonly KubeObject[]) => string) | undefined> {
  const [, isFile, given] = /^custom-columns(-file)?=(.*)$/s.exec(output) ?? [];
  if (given === undefined) return undefined;

  const specs = isFile ? columnsInFile(await io.files.readText(given, io.signal)) : given.split(",");
  const columns = specs.map((spec) => {
    const [, heading = "", path] = /^([^:]*):(.+)$/s.exec(spec) ?? [];
    if (path === undefined) throw new UsageError(`write a custom column as HEADING:PATH, not ${JSON.stringify(spec)}`);
    return { heading, path: parseFieldPath(path) };
  });

  const head = columns.map(({ heading }) => heading);
  const printer = new TablePrinter();
  let showHead = headers;
  return (objects) => {
    const rows = objects.map((object) => columns.map(({ path }) => formatCell(path(object))));
    const text = printer.format(head, rows, { showHead });
    showHead = false;
    return text;
  };
}

/** The file has the headings in its first line, and the paths in its second. */
function columnsInFile(text: string): readonly string[] {
  const [headings = [], paths = []] = text.split("\n").map((line) => line.trim().split(/\s+/));
  return headings.map((heading, index) => `${heading}:${paths[index] ?? ""}`);
}

const formatCell = (values: readonly unknown[]): string =>
  values.length === 0 ? "<none>" : values.map(formatGoValue).join(",");
