/**
 * Reads facts out of Kubernetes' Go type declarations: type, field and constant names, struct tags and `+markers`.
 * It is a line reader, not a Go parser: it relies on gofmt's layout, and `type-data.ts` checks what it finds
 * against the packages' own protobuf definitions. Comments other than markers are never kept.
 */

export interface GoField {
  /** Name in JSON; empty for an inlined struct. */
  readonly json: string;
  /**
   * Go type as written, resolved to package-qualified names: `*core/v1.PodSpec`, `[]string`,
   * `map[string]resource.Quantity`.
   */
  readonly type: string;
  readonly inline: boolean;
  readonly omitempty: boolean;
  readonly protobufNumber: number | undefined;
  readonly tag: string;
  readonly markers: readonly GoMarker[];
}

export interface GoMarker {
  readonly name: string;
  readonly value: string;
}

export interface GoStruct {
  readonly fields: readonly GoField[];
  readonly markers: readonly GoMarker[];
}

export interface GoAlias {
  readonly type: string;
  readonly markers: readonly GoMarker[];
}

export interface GoPackage {
  readonly structs: Map<string, GoStruct>;
  readonly aliases: Map<string, GoAlias>;
  /** Typed string constants by type name, in source order. */
  readonly constants: Map<string, { readonly name: string; readonly value: string }[]>;
  groupName: string | undefined;
}

const BUILT_IN = new Set([
  "interface{}",
  "string",
  "bool",
  "int",
  "int32",
  "int64",
  "uint32",
  "uint64",
  "float32",
  "float64",
  "byte",
]);

/** Reads one package. `nameOf` turns an import path into the short name used in the data file, e.g. `core/v1`. */
export function readGoPackage(options: {
  readonly files: readonly string[];
  readonly name: string;
  readonly nameOf: (importPath: string) => string;
}): GoPackage {
  const found: GoPackage = { structs: new Map(), aliases: new Map(), constants: new Map(), groupName: undefined };
  for (const text of options.files) readFile(text, options, found);
  return found;
}

function readFile(
  text: string,
  options: { readonly name: string; readonly nameOf: (importPath: string) => string },
  found: GoPackage,
): void {
  const imports = readImports(text);
  const resolve = (type: string): string => resolveType(type, options, imports);
  let markers: GoMarker[] = [];
  let block: { fields: GoField[] } | undefined;
  let fields: GoField[] = [];
  for (const line of stripBlockComments(text).split("\n")) {
    const trimmed = line.trim();
    if (trimmed.startsWith("//")) {
      const marker = /^\/\/\s*\+([\w:.-]+)(?:=(.*))?$/.exec(trimmed);
      if (marker) markers.push({ name: marker[1]!, value: (marker[2] ?? "").trim() });
      continue;
    }
    if (block) {
      if (line.startsWith("}")) block = undefined;
      else {
        const field = readField(line, markers, resolve);
        if (field) fields.push(field);
      }
      markers = [];
      continue;
    }
    const struct = /^type ([A-Z]\w*) struct ?\{(\})?$/.exec(line);
    const alias = /^type ([A-Z]\w*) =? ?([\w.[\]*]+)$/.exec(line);
    const group = /^(?:const )?\s*GroupName\s*=\s*"([^"]*)"/.exec(line);
    const constant = /^\s*(?:const\s+)?(\w+)\s+(\w+)\s*=\s*"([^"]*)"/.exec(line);
    if (struct) {
      fields = [];
      found.structs.set(struct[1]!, { fields, markers });
      if (!struct[2]) block = { fields };
    } else if (alias) {
      found.aliases.set(alias[1]!, { type: resolve(alias[2]!), markers });
    } else if (group) {
      found.groupName = group[1]!;
    } else if (constant) {
      const [, name, type, value] = constant;
      const list = found.constants.get(type!) ?? [];
      list.push({ name: name!, value: value! });
      found.constants.set(type!, list);
    }
    // A blank line separates a comment from the next declaration. Markers of a type may still be before that line.
    if (trimmed !== "") markers = [];
  }
}

function readField(line: string, markers: readonly GoMarker[], resolve: (type: string) => string): GoField | undefined {
  const match = /^\s*(?:(\w+)\s+)?([\w.[\]*{}]+)\s+`(.*)`/.exec(line);
  if (!match) return undefined;
  const [, , type, tag] = match;
  const json = /json:"([^"]*)"/.exec(tag!)?.[1];
  if (json === undefined || json === "-") return undefined;
  const [name, ...flags] = json.split(",");
  const number = /protobuf:"\w+,(\d+)/.exec(tag!)?.[1];
  return {
    json: name,
    type: resolve(type!),
    inline: flags.includes("inline") || name === "",
    omitempty: flags.includes("omitempty") || flags.includes("omitzero"),
    protobufNumber: number === undefined ? undefined : Number(number),
    tag: tag!,
    markers,
  };
}

function readImports(text: string): Map<string, string> {
  const imports = new Map<string, string>();
  const block = /^import \(\n([\s\S]*?)^\)/m.exec(text)?.[1] ?? /^import (.*)$/m.exec(text)?.[1] ?? "";
  for (const line of block.split("\n")) {
    const match = /^\s*(?:(\w+)\s+)?"([^"]+)"/.exec(line);
    if (match) imports.set(match[1] ?? match[2]!.split("/").at(-1)!, match[2]!);
  }
  return imports;
}

function resolveType(
  type: string,
  options: { readonly name: string; readonly nameOf: (importPath: string) => string },
  imports: ReadonlyMap<string, string>,
): string {
  const again = (inner: string): string => resolveType(inner, options, imports);
  if (type.startsWith("*")) return `*${again(type.slice(1))}`;
  if (type === "[]byte") return "bytes";
  if (type.startsWith("[]")) return `[]${again(type.slice(2))}`;
  if (type.startsWith("map[")) {
    const end = type.indexOf("]");
    return `map[${again(type.slice(4, end))}]${again(type.slice(end + 1))}`;
  }
  if (BUILT_IN.has(type)) return type;
  const dot = type.indexOf(".");
  if (dot < 0) return `${options.name}.${type}`;
  const path = imports.get(type.slice(0, dot));
  if (path === undefined) throw new Error(`${options.name}: no import for ${type}`);
  return `${options.nameOf(path)}.${type.slice(dot + 1)}`;
}

const stripBlockComments = (text: string): string => text.replaceAll(/^\/\*[\s\S]*?\*\//gm, "");
