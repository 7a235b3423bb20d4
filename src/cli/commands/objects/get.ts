/** `agent get`: prints server-side tables, or objects as JSON or YAML. */
import { createWatchDecoder, type DiscoveredResource } from "#api/client/index.ts";
import { formatAge, isReason, type JsonPath, keyOf, type KubeObject } from "#api/index.ts";
import type { Table, TableRow } from "#api/types/meta.v1.ts";
import { getKey, readJson } from "#lib/base/index.ts";
import { compareFields, parseFieldPath } from "../../arguments/field-path.ts";
import { parseList } from "../../arguments/lists.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { fetchObjects, resolveTargets, type ResourceTarget, targetApiPath } from "../../arguments/targets.ts";
import { singularName } from "../../connection/discovery.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { throwIfAnyErrors, UnsupportedError, UsageError } from "../../errors.ts";
import { formatObject, isDataFormat, toKubeList, kindAndNameOf } from "../../output/format.ts";
import { TablePrinter } from "../../output/table.ts";
import { customColumnsOf, templateOf } from "../../output/template.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { LiveView } from "../../terminal/live-view.ts";
import { writeStyled } from "../../terminal/styled.ts";

const syntax = defineCommand("get [resource...]", "list objects, or show one of them")
  .choice("-o, --output <format>", "wide, json, yaml, name, jsonpath=…, go-template=… or custom-columns=…", [
    "table",
    "wide",
    "json",
    "yaml",
    "name",
    "jsonpath",
    "jsonpath=",
    "jsonpath-file=",
    "jsonpath-as-json=",
    "go-template",
    "go-template=",
    "go-template-file=",
    "template",
    "template=",
    "custom-columns=",
    "custom-columns-file=",
  ])
  .option("--template <text>", "the template for -o go-template or -o jsonpath")
  .with(manifestFlags)
  .option("-A, --all-namespaces", "list objects in all namespaces")
  .option("-l, --selector <selector>", "label selector: app=web, 'tier in (a,b)'")
  .option("--field-selector <selector>", "field selector: status.phase=Running")
  .option("-w, --watch", "print changes until interrupted; on a terminal, keep the table up to date")
  .option("--watch-only", "print changes only")
  .option("--output-watch-events", "also print the type of each change")
  .option("--at <moment>", "show the state at an earlier point: a revision, a time, or an age such as 10m")
  .option("--sort-by <path>", "sort by a field, such as .metadata.creationTimestamp")
  .option("--show-labels", "add a column with the labels")
  .repeatable("-L, --label-columns <keys>", "add a column for each of these labels")
  .option("--show-kind", "put the kind before each name")
  .choice("--subresource <name>", "status, scale or resize", ["status", "scale", "resize"])
  // Lists are read in one request, which does not change the output.
  .hiddenOption("--chunk-size <count>")
  .option("--show-managed-fields", "include managedFields in JSON and YAML")
  .option("--no-headers", "do not print column headers")
  .option("--ignore-not-found", "succeed when there is no such object")
  .option("--raw <path>", "print the server's raw response for a path such as /readyz")
  .kubectlConnected()
  .examples(
    "agent get pods -o wide",
    "agent get deployments,services -A",
    "agent get deploy/web -o yaml",
    "agent get pods -o jsonpath='{.items[*].metadata.name}'",
    "agent get pods --at 10m",
    "agent get all",
  );

type Options = OptionsOf<typeof syntax, "selector" | "fieldSelector" | "allNamespaces" | "at" | "showManagedFields">;

export const getCommand = syntax.runs("non-destructive", get);

async function get(io: Io, words: readonly string[], options: Options): Promise<void> {
  const format = await objectFormatOf(io, options);
  const session = await openSession(io, options);
  if (options.raw !== undefined) return printRaw(io, session, options.raw);
  const sortBy = options.sortBy === undefined ? undefined : parseFieldPath(options.sortBy);
  const targets = await resolveTargets(io, session, words, options);
  if (options.watch || options.watchOnly) {
    const [target, ...others] = targets;
    if (options.at !== undefined) throw new UsageError("use --watch without --at: earlier versions do not change");
    if (!target || others.length > 0) throw new UsageError("--watch takes one resource type, or one object");
    return watchTarget(io, { ...session, namespace: target.namespace ?? session.namespace }, target, options, format);
  }
  if (format) await printObjects(io, session, targets, { ...options, sortBy }, format);
  else await printTables(io, session, targets, { ...options, sortBy });
}

/** Formats one object, or a list. */
type ObjectFormat = (result: KubeObject | KubeObject[]) => string;

/** Returns undefined for the tables that the server formats. */
async function objectFormatOf(io: Io, options: Options): Promise<ObjectFormat | undefined> {
  const { output } = options;
  const documentOf = (result: KubeObject | KubeObject[]) => (Array.isArray(result) ? toKubeList(result) : result);
  const template = await templateOf(io, options);
  if (template) return (result) => template(documentOf(result));
  if (isDataFormat(output)) return (result) => formatObject(documentOf(result), output, options);

  const formatNames = (objects: readonly KubeObject[]) =>
    objects.map((object) => `${kindAndNameOf(object)}\n`).join("");
  const formatRows = output === "name" ? formatNames : await customColumnsOf(io, options);
  return formatRows && ((result) => formatRows([result].flat()));
}

async function printRaw(io: Io, session: Session, path: string): Promise<void> {
  if (!path.startsWith("/")) throw new UsageError("--raw takes a path such as /readyz");
  const response = await session.client.raw(path);
  for await (const chunk of response.body ?? []) await io.write(chunk);
}

type SortedOptions = Omit<Options, "sortBy"> & { readonly sortBy: JsonPath | undefined };

async function printObjects(
  io: Io,
  session: Session,
  targets: readonly ResourceTarget[],
  options: SortedOptions,
  format: ObjectFormat,
): Promise<void> {
  const { found, errors } = await settle(targets, options, (target) => fetchObjects(session, target, options));
  const objects = sorted(found.flat(), options.sortBy, (object) => object);
  const isSingle = targets.length === 1 && targets[0]?.name !== undefined;
  if (isSingle) io.out(objects.map(format).join(""));
  else if (objects.length > 0 || !options.ignoreNotFound) io.out(format([...objects]));
  throwIfAnyErrors(errors);
}

/** Prints one table for each kind, as kubectl does. */
async function printTables(
  io: Io,
  session: Session,
  targets: readonly ResourceTarget[],
  options: SortedOptions,
): Promise<void> {
  const { found, errors } = await settle(targets, options, async (target) => ({
    resource: target.resource,
    table: await fetchTable(session, target, options),
  }));
  const byKind = Map.groupBy(found, ({ resource }) => resource);
  const severalKinds = new Set(targets.map((target) => target.resource)).size > 1;
  let printed = 0;
  for (const [resource, answers] of byKind) {
    const [first] = answers;
    const rows = answers.flatMap(({ table }) => table.rows);
    if (!first || rows.length === 0) continue;
    if (printed > 0) io.out("\n");
    const columns = new Columns(first.table, resource, { ...options, severalKinds });
    io.out(columns.format(sorted(rows, options.sortBy, (row) => row.object)));
    printed += 1;
  }
  throwIfAnyErrors(errors);
  if (printed > 0 || options.ignoreNotFound) return;
  const inNamespace = targets.some((target) => target.resource.namespaced) && !options.allNamespaces;
  io.error(inNamespace ? `No resources found in ${session.namespace} namespace.\n` : "No resources found\n");
}

/** Returns the results in order, and all errors. One missing object does not hide the others. */
async function settle<T>(
  targets: readonly ResourceTarget[],
  options: Pick<Options, "ignoreNotFound">,
  fetchOne: (target: ResourceTarget) => Promise<T>,
): Promise<{ readonly found: readonly T[]; readonly errors: readonly unknown[] }> {
  const results = await Promise.allSettled(targets.map(fetchOne));
  const found = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const errors = results.flatMap((result) => (result.status === "rejected" ? [result.reason as unknown] : []));
  return { found, errors: errors.filter((error) => !(options.ignoreNotFound && isReason(error, "NotFound"))) };
}

function sorted<T>(items: readonly T[], path: JsonPath | undefined, objectOf: (item: T) => unknown): readonly T[] {
  if (!path) return items;
  if (items.length > 1 && items.every((item) => path(objectOf(item)).length === 0))
    throw new UsageError("no object has the field of --sort-by; check its spelling");
  return items.toSorted((a, b) => compareFields(path(objectOf(a))[0], path(objectOf(b))[0]));
}

const tableMediaType = "application/json;as=Table;g=meta.k8s.io;v=v1,application/json";

async function fetchTable(session: Session, target: ResourceTarget, options: SortedOptions): Promise<Table> {
  const path = targetApiPath(session, target, options, options.sortBy ? { includeObject: "Object" } : {});
  const response = await session.client.raw(path, { headers: { Accept: tableMediaType } });
  return (await readJson(response)) as Table;
}

interface ColumnOptions extends Pick<
  Options,
  "allNamespaces" | "headers" | "outputWatchEvents" | "output" | "showLabels" | "showKind" | "labelColumns"
> {
  readonly severalKinds?: boolean;
}

/** Formats rows of a Table. Rows printed later are aligned with earlier ones. */
class Columns {
  readonly #head: readonly string[];
  readonly #shown: readonly number[];
  readonly #options: ColumnOptions;
  readonly #prefix: string;
  readonly #printer = new TablePrinter();
  #showHead: boolean;

  constructor(table: Table, resource: DiscoveredResource, options: ColumnOptions) {
    const all = table.columnDefinitions.map((column, index) => ({ column, index }));
    const shown = all.filter(({ column }) => options.output === "wide" || column.priority === 0);
    this.#shown = shown.map(({ index }) => index);
    this.#head = [
      ...(options.outputWatchEvents ? ["EVENT"] : []),
      ...(options.allNamespaces && resource.namespaced ? ["NAMESPACE"] : []),
      ...shown.map(({ column }) => column.name.toUpperCase()),
      ...parseList(options.labelColumns).map((key) => key.replace(/.*\//, "").toUpperCase()),
      ...(options.showLabels ? ["LABELS"] : []),
    ];
    this.#options = options;
    this.#prefix = options.severalKinds || options.showKind ? `${singularName(resource)}/` : "";
    this.#showHead = options.headers !== false;
  }

  format(rows: readonly TableRow[], eventType = ""): string {
    const lines = rows.map((row) => this.#cells(row, eventType));
    const text = this.#printer.format(this.#head, lines, { showHead: this.#showHead });
    this.#showHead = false;
    return text;
  }

  #cells(row: TableRow, eventType: string): readonly string[] {
    const { metadata } = (row.object ?? {}) as Partial<KubeObject>;
    const cells = this.#shown.map((index) => String(row.cells[index] ?? ""));
    cells[0] = this.#prefix + (cells[0] ?? "");
    return [
      ...(this.#options.outputWatchEvents ? [eventType] : []),
      ...(this.#head.includes("NAMESPACE") ? [metadata?.namespace ?? ""] : []),
      ...cells,
      ...parseList(this.#options.labelColumns).map((key) => getKey(metadata?.labels, key) ?? ""),
      ...(this.#options.showLabels ? [formatLabels(metadata?.labels)] : []),
    ];
  }
}

function formatLabels(labels: Readonly<Record<string, string>> | undefined): string {
  const pairs = Object.entries(labels ?? {}).map(([key, value]) => `${key}=${value}`);
  return pairs.length === 0 ? "<none>" : pairs.sort().join(",");
}

/** Prints the current objects and then every change, until Ctrl-C. */
async function watchTarget(
  io: Io,
  session: Session,
  target: ResourceTarget,
  options: Options,
  format: ObjectFormat | undefined,
): Promise<void> {
  const { name, resource } = target;
  if (name !== undefined) await fetchObjects(session, target, {}); // throws NotFound if the object does not exist
  const watched = name === undefined ? options : { ...options, fieldSelector: `metadata.name=${name}` };
  if (format) await watchObjects(io, session, resource, watched, format);
  else if (io.screen && !options.watchOnly && !options.outputWatchEvents)
    await watchLive(io, session, { resource }, watched);
  else await watchTable(io, session, { resource }, watched);
}

const frameMs = 250;

/** Keeps a table up to date on a terminal, with one row per object and ages that keep ticking. */
async function watchLive(io: Io, session: Session, target: ResourceTarget, options: Options): Promise<void> {
  const sortBy = options.sortBy === undefined ? undefined : parseFieldPath(options.sortBy);
  const table = await fetchTable(session, target, { ...options, sortBy });
  const objectOf = (row: TableRow) => row.object as unknown as KubeObject;
  const rows = new Map(table.rows.map((row) => [keyOf(objectOf(row)), row]));
  const ageColumn = table.columnDefinitions.findIndex(({ name }) => name === "Age");
  const withAge = (row: TableRow) =>
    ageColumn < 0
      ? row
      : {
          ...row,
          cells: row.cells.with(ageColumn, formatAge(objectOf(row).metadata.creationTimestamp, io.clock.now())),
        };
  const view = new LiveView((text) => writeStyled(io, "stdout", text));
  const draw = () => {
    const size = io.screen!();
    const all = [...rows.keys()].sort().map((key) => rows.get(key)!);
    if (sortBy) all.sort((a, b) => compareFields(sortBy(a.object)[0], sortBy(b.object)[0]));
    const text = new Columns(table, target.resource, options).format(all.slice(0, size.rows).map(withAge));
    view.draw(text.split("\n").slice(0, -1), size, Math.max(0, all.length - size.rows));
  };
  draw();
  const timer = setInterval(draw, frameMs);
  try {
    for await (const { type, rows: changed } of changedRows(io, session, target, table, options)) {
      for (const row of changed) {
        if (type === "DELETED") rows.delete(keyOf(objectOf(row)));
        else rows.set(keyOf(objectOf(row)), row);
      }
    }
  } finally {
    clearInterval(timer);
  }
}

/** Prints a row for each change. */
async function watchTable(io: Io, session: Session, target: ResourceTarget, options: Options): Promise<void> {
  const table = await fetchTable(session, target, { ...options, sortBy: undefined });
  const columns = new Columns(table, target.resource, options);
  if (!options.watchOnly && table.rows.length > 0) io.out(columns.format(table.rows, "ADDED"));
  for await (const { type, rows } of changedRows(io, session, target, table, options))
    io.out(columns.format(rows, type));
}

/** Yields the changes after `table`. When the server closes a watch, it resumes from the last resource version. */
async function* changedRows(io: Io, session: Session, target: ResourceTarget, table: Table, options: Options) {
  const parameters = { watch: "true", allowWatchBookmarks: "true", ...(options.sortBy && { includeObject: "Object" }) };
  let resourceVersion = table.metadata.resourceVersion ?? "";
  while (!io.signal.aborted) {
    const path = targetApiPath(session, target, options, { ...parameters, resourceVersion });
    const response = await session.client.raw(path, { headers: { Accept: tableMediaType } });
    const decoder = createWatchDecoder();
    for await (const chunk of response.body ?? []) {
      for (const { type, object } of decoder.push(chunk)) {
        if (type === "ERROR") throw new UsageError((object as { message?: string }).message ?? "the watch failed");
        const { rows = [] } = object as unknown as Partial<Table>;
        resourceVersion = versionOf(object, rows) ?? resourceVersion;
        if (type !== "BOOKMARK" && rows.length > 0) yield { type, rows };
      }
    }
  }
}

function versionOf(table: KubeObject, rows: readonly TableRow[]): string | undefined {
  const { metadata } = (rows[0]?.object ?? table) as Partial<KubeObject>;
  return metadata?.resourceVersion || undefined;
}

async function watchObjects(
  io: Io,
  session: Session,
  resource: DiscoveredResource,
  options: Options,
  format: ObjectFormat,
): Promise<void> {
  if (options.outputWatchEvents || options.subresource)
    throw new UnsupportedError("--output-watch-events and --subresource cannot be watched in this output format");
  const selection = {
    ...(options.allNamespaces ? {} : { namespace: session.namespace }),
    ...(options.selector ? { labelSelector: options.selector } : {}),
    ...(options.fieldSelector ? { fieldSelector: options.fieldSelector } : {}),
  };
  const print = (object: KubeObject) => io.out(`${options.output === "yaml" ? "---\n" : ""}${format(object)}`);
  const list = await session.client.list(resource, selection);
  if (!options.watchOnly) list.items.forEach(print);

  let resourceVersion = list.metadata.resourceVersion ?? "";
  while (!io.signal.aborted) {
    const watch = { ...selection, resourceVersion, allowWatchBookmarks: true, signal: io.signal };
    for await (const { type, object } of session.client.watch(resource, watch)) {
      resourceVersion = object.metadata.resourceVersion ?? resourceVersion;
      if (type !== "BOOKMARK") print(object);
    }
  }
}
