/** `agent logs --history`. */
import type { logFlags } from "#cli/commands/index.ts";
import {
  type ConnectionOptions,
  listPodsBySelector,
  openSession,
  parseResourceTargets,
  selectorOf,
  type Session,
} from "#cli/connection/index.ts";
import {
  defineFlags,
  type Io,
  type OptionsOf,
  parseIntegerFlag,
  parsePastTime,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { formatData } from "#cli/output/index.ts";
import { historyOwnerOf, type LogRecord, readLogHistory } from "../api/index.ts";
import { describeExit, describeMissingLogs, formatLocalTime } from "./log-records.ts";

export const historyFlags = defineFlags()
  .option("--history", "merge all containers and runs, including those of deleted pods")
  .option("--until <time>", "with --history: only lines before this, e.g. 1h or 03:10")
  .option("--grep <pattern>", "with --history: only lines that match this regular expression")
  .choice("-o, --output <format>", "with --history: json (one record per line) or yaml", ["json", "yaml"]);

type Options = OptionsOf<typeof logFlags> & OptionsOf<typeof historyFlags> & ConnectionOptions;

/** Returns 1 if a node's logs are missing, because the same command may find more later. */
export async function printLogHistory(io: Io, target: string | undefined, options: Options): Promise<number> {
  const { container, grep, tail = "-1" } = options;
  if (options.follow || options.previous)
    throw new UsageError("--history prints all runs up to now; use it without --follow and --previous");
  if (target !== undefined && options.selector)
    throw new UsageError("specify an object, or select pods with -l; do not use both");
  const range = parseRange(options, io.clock.now());
  const tailLines = tail === "-1" ? undefined : parseIntegerFlag("--tail", tail);
  const session = await openSession(io, options);
  const { client, namespace } = session;
  const objects = options.selector
    ? await workloadsMatching(session, options.selector)
    : await objectsOf(session, target);
  const query = { namespace, objects, ...range, container, grep, tailLines };
  const seen = new Set<LogRecord["type"]>();
  await withProgress(io, "searching logs", async (progress) => {
    for await (const record of readLogHistory(client, query, io.signal)) {
      seen.add(record.type);
      if (options.output === "json") await progress.write(Buffer.from(`${JSON.stringify(record)}\n`));
      else if (options.output === "yaml") await progress.write(Buffer.from(formatData([record], "yaml")));
      else if (record.type === "gap" || record.type === "unavailable")
        progress.error(`Warning: ${describeMissingLogs(record)}\n`);
      // The successful runs of a CronJob would bury the matches.
      else if (record.type === "line" || record.exitCode !== 0 || !grep)
        await progress.write(Buffer.from(formatRecord(record, options)));
    }
  });
  if (!seen.has("line")) {
    const hint = seen.size === 0 && target?.includes("/") === false ? ` For a Deployment, use deploy/${target}.` : "";
    io.error(`No log lines found in ${namespace} namespace.${hint}\n`);
  }
  return seen.has("unavailable") ? 1 : 0;
}

function parseRange({ since, until }: Options, nowMs: number) {
  const sinceMs = since === undefined ? undefined : parsePastTime("--since", since, nowMs);
  if (until === undefined) return { sinceMs };
  const untilMs = parsePastTime("--until", until, nowMs);
  if (sinceMs === undefined) return { untilMs };
  // A clock time means its first occurrence after the start of the range.
  if (/^\d+:/.test(until)) return { sinceMs, untilMs: parsePastTime("--until", until, sinceMs + 24 * 3_600_000) };
  if (untilMs < sinceMs) throw new UsageError(`--until ${until} is before --since ${since}`);
  return { sinceMs, untilMs };
}

/** Only a Service has to exist, because it owns no pods. */
async function objectsOf(session: Session, word: string | undefined): Promise<readonly string[]> {
  if (word === undefined) return [];
  if (!word.includes("/")) return [`Pod/${word}`];
  const targets = await parseResourceTargets(session, [word]);
  const { resource, name = "" } = targets[0]!;
  if (resource.kind !== "Service") return targets.map((each) => `${each.resource.kind}/${name}`);
  const selector = selectorOf(await session.client.get(resource, { namespace: session.namespace, name }));
  if (!selector) throw new UsageError(`${word} selects no pods; specify a workload such as deploy/web`);
  return workloadsMatching(session, selector);
}

async function workloadsMatching(session: Session, selector: string): Promise<readonly string[]> {
  const pods = await listPodsBySelector(session, selector);
  if (pods.length === 0)
    throw new UsageError(
      `no current pod matches ${selector}; for deleted pods, specify their workload, such as deploy/web`,
    );
  return [...new Set(pods.map(historyOwnerOf))];
}

function formatRecord(record: Extract<LogRecord, { type: "line" | "exit" }>, { timestamps }: Options): string {
  const prefix = `${timestamps ? record.time : formatLocalTime(record.time)} ${record.pod}/${record.container}`;
  return record.type === "line" ? `${prefix} | ${record.text}\n` : `${prefix} ${describeExit(record)}\n`;
}
