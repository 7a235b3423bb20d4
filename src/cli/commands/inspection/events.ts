/** `agent events`: lists Events, oldest first, and prints new ones with -w. */
import { resourceReferences } from "#api/client/index.ts";
import { formatHumanDuration } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import { parseResourceTargets } from "../../arguments/targets.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { eventTimeMs } from "../../describe/events.ts";
import { UsageError } from "../../errors.ts";
import { formatList, formatObject, isDataFormat } from "../../output/format.ts";
import { TablePrinter } from "../../output/table.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("events", "list events, oldest first")
  .option("--for <object>", "only events for this object, such as pod/web-1")
  .option("--types <types>", "only events of these types, such as Warning,Normal")
  .option("-A, --all-namespaces", "list events in all namespaces")
  .option("-w, --watch", "print new events until interrupted")
  .option("--no-headers", "do not print column headers")
  .outputs("table", "json", "yaml")
  .kubectlConnected()
  .examples("agent events --types Warning", "agent events --for pod/web-1 -w");

type Options = OptionsOf<typeof syntax>;

export const eventsCommand = syntax.runs("non-destructive", events);

async function events(io: Io, options: Options): Promise<void> {
  const session = await openSession(io, options);
  const fieldSelector = options.for === undefined ? undefined : await selectorFor(session, options.for);
  const selection = {
    ...(options.allNamespaces ? {} : { namespace: session.namespace }),
    ...(fieldSelector ? { fieldSelector } : {}),
  };
  const wanted = options.types?.toLowerCase().split(",");
  const matches = (event: Event) => !wanted || wanted.includes((event.type ?? "").toLowerCase());
  const list = await session.client.list(resourceReferences.events, selection);
  const found = list.items.filter(matches).sort((a, b) => eventTimeMs(a) - eventTimeMs(b));
  if (isDataFormat(options.output)) {
    io.out(formatList(found, options.output));
    if (!options.watch) return;
  }
  const printer = new EventPrinter(options);
  if (found.length === 0 && !options.watch) io.error(noneFound(session, options));
  else if (!isDataFormat(options.output)) io.out(printer.format(found, io.clock.now()));
  if (!options.watch) return;
  let resourceVersion = list.metadata.resourceVersion ?? "";
  while (!io.signal.aborted) {
    const watch = { ...selection, resourceVersion, allowWatchBookmarks: true, signal: io.signal };
    for await (const { type, object } of session.client.watch(resourceReferences.events, watch)) {
      resourceVersion = object.metadata.resourceVersion ?? resourceVersion;
      if (type === "BOOKMARK" || type === "DELETED" || !matches(object)) continue;
      io.out(
        isDataFormat(options.output) ? formatObject(object, options.output) : printer.format([object], io.clock.now()),
      );
    }
  }
}

async function selectorFor(session: Session, word: string): Promise<string> {
  const [target, ...more] = await parseResourceTargets(session, [word]);
  if (!target?.name || more.length > 0) throw new UsageError(`--for takes one object such as pod/web-1, not ${word}`);
  return `involvedObject.kind=${target.resource.kind},involvedObject.name=${target.name}`;
}

function noneFound(session: Session, options: Options): string {
  return options.allNamespaces ? "No events found.\n" : `No events found in ${session.namespace} namespace.\n`;
}

class EventPrinter {
  readonly #options: Options;
  readonly #printer = new TablePrinter();
  #showHead: boolean;

  constructor(options: Options) {
    this.#options = options;
    this.#showHead = options.headers !== false;
  }

  format(list: readonly Event[], nowMs: number): string {
    const { allNamespaces } = this.#options;
    const head = [...(allNamespaces ? ["NAMESPACE"] : []), "LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"];
    const rows = list.map((event) => {
      const { kind = "", name = "" } = event.involvedObject;
      const times = (event.count ?? 1) > 1 ? ` (x${event.count})` : "";
      return [
        ...(allNamespaces ? [event.metadata.namespace ?? ""] : []),
        formatHumanDuration(nowMs - eventTimeMs(event)) + times,
        event.type ?? "",
        event.reason ?? "",
        `${kind}/${name}`,
        (event.message ?? "").trim(),
      ];
    });
    const text = this.#printer.format(head, rows, { showHead: this.#showHead });
    this.#showHead = false;
    return text;
  }
}
