/** `agent status --history`. */
import { formatHumanDuration, formatTime, isReason } from "#api/index.ts";
import {
  agentCommandFor,
  describeEffect,
  formatClockTime,
  localTimestampOf,
  type ProblemCatalog,
} from "#api/problems/index.ts";
import { type ConnectionOptions, locateNode, openSession, withOptionalTimeout } from "#cli/connection/index.ts";
import { type Io, parsePastTime, withProgress } from "#cli/index.ts";
import { formatData, formatUserCommand, isDataFormat, oneLine, wrapParagraph } from "#cli/output/index.ts";
import { hasNotableEnd, type Timeline, type TimelineEntry, timelinePath } from "../api/index.ts";

interface TimelineOptions extends ConnectionOptions {
  readonly since?: string | undefined;
  readonly output?: "table" | "json" | "yaml" | undefined;
}

const answerMsMax = 30_000;

export async function showTimeline(io: Io, catalog: ProblemCatalog, options: TimelineOptions): Promise<void> {
  const sinceMs = options.since === undefined ? undefined : parsePastTime("--since", options.since, io.clock.now());
  const session = await openSession(io, locateNode(options).connection);
  const read = (namespace: string | undefined) =>
    withProgress(io, "reading the timeline", async () => {
      const signal = withOptionalTimeout(io.signal, answerMsMax);
      return (await (await session.client.raw(timelinePath({ namespace, sinceMs }), { signal })).json()) as Timeline;
    });
  const timeline = await read(options.namespace).catch((error: unknown) => {
    if (options.namespace !== undefined || !isReason(error, "Forbidden")) throw error;
    io.error(`Warning: you may not read all namespaces, so only ${session.namespace} is shown; -n selects another\n`);
    return read(session.namespace);
  });
  if (!isDataFormat(options.output)) return io.out(formatTimeline(catalog, timeline, io.clock.now()));
  const entries = timeline.entries.map((entry) => ({ ...entry, summary: summaryOf(catalog, entry) }));
  io.out(formatData({ ...timeline, entries }, options.output));
}

/** Groups the entries by local day, oldest first. */
export function formatTimeline(catalog: ProblemCatalog, { entries, isRestricted }: Timeline, nowMs: number): string {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const days = Map.groupBy(entries, ({ time }) => localTimestampOf(Date.parse(time)).slice(0, 10));
  const crash = entries.findLast(
    ({ type, object }) => type === "crash" && /^\w+ [\w.-]+$/.test(`${object.kind} ${object.name}`),
  );
  return [
    ...Array.from(
      days,
      ([day, each]) =>
        `${day} (${zone})\n${each.map((entry, index) => formatEntry(catalog, withoutRepeatedEffect(entry, each[index - 1]), nowMs)).join("")}`,
    ),
    entries.length === 0 && "Nothing was recorded in this period.\n",
    isRestricted && "You may not read the entries of nodes, alerts and the cluster itself.\n",
    crash && `To read the logs of the last crash, run:\n  ${formatUserCommand(logsCommandOf(crash))}\n`,
  ]
    .filter(Boolean)
    .join("\n");
}

const logsCommandOf = ({ object, time }: TimelineEntry): string =>
  agentCommandFor(
    object,
    `logs ${object.kind.toLowerCase()}/${object.name} --history --since ${formatTime(Date.parse(time) - 60_000)}`,
  );

/** One outage often causes several problems at once. */
function withoutRepeatedEffect(entry: TimelineEntry, previous: TimelineEntry | undefined): TimelineEntry {
  if (entry.type !== "problem" || previous?.type !== "problem") return entry;
  const overlaps = previous.endTime === undefined || previous.endTime >= entry.time;
  const isRepeated = overlaps && describeEffect(entry.problem, String) === describeEffect(previous.problem, String);
  return isRepeated ? { ...entry, problem: { ...entry.problem, effect: undefined } } : entry;
}

function formatEntry(catalog: ProblemCatalog, entry: TimelineEntry, nowMs: number): string {
  const { type, time, count, object } = entry;
  const startMs = Date.parse(time);
  const label = entry.type === "problem" ? entry.problem.severity.toUpperCase() : type;
  const head = `${localTimestampOf(startMs).slice(11)}  ${label.padEnd(8)}  `;
  const title = [
    `${object.kind} ${object.namespace && type !== "gap" ? `${object.namespace}/` : ""}${object.name}`,
    count && `${count} times`,
    describeEnd(entry, nowMs),
  ];
  return `${head}${oneLine(title.filter(Boolean).join(", "))}\n${wrapParagraph(" ".repeat(head.length), summaryOf(catalog, entry))}`;
}

/** Some problems are reported for a while after their cause has ended, so their duration is not the outage's. */
function describeEnd(entry: TimelineEntry, nowMs: number): string | undefined {
  const { type, time, endTime } = entry;
  const startMs = Date.parse(time);
  const duration = formatHumanDuration(Math.max(0, (endTime ? Date.parse(endTime) : nowMs) - startMs));
  const end = endTime && formatClockTime(endTime, startMs);
  if (type === "problem") return end ? `cleared ${end} (reported for ${duration})` : `ongoing (${duration})`;
  return hasNotableEnd(entry) ? `until ${end} (${duration})` : undefined;
}

function summaryOf(catalog: ProblemCatalog, entry: TimelineEntry): string {
  const sentences = (...parts: readonly (string | false | undefined)[]) => parts.filter(Boolean).join(" ");
  const clockTime = (time: string) => formatClockTime(time, Date.parse(entry.time));
  switch (entry.type) {
    case "problem": {
      const { problem, recoveryTime } = entry;
      const recovery = recoveryTime && `A pod was ready again at ${clockTime(recoveryTime)}.`;
      return sentences(describeEffect(problem, clockTime), catalog.explain(problem).what, recovery, problem.detail);
    }
    case "crash":
      return sentences(
        `Container ${entry.container} exited with code ${entry.exitCode} (${entry.reason}).`,
        entry.message,
      );
    case "release": {
      const rollback = entry.rollbackTo === undefined ? "" : ` (rollback to ${entry.rollbackTo})`;
      const workloads = entry.workloads?.join(", ");
      return sentences(
        `Release ${entry.number}${rollback} by ${entry.user}: ${entry.status}.`,
        workloads && `It changed ${workloads}.`,
        entry.message,
      );
    }
    case "rollout":
      return `Revision ${entry.revision}, with ${entry.images.join(", ")}.`;
    case "reboot": {
      const workloads = entry.workloads?.join(", ");
      const { time, lastSeenTime } = entry;
      const downtime = lastSeenTime && formatHumanDuration(Date.parse(time) - Date.parse(lastSeenTime));
      return sentences(
        "The node is back from a reboot.",
        lastSeenTime && `It was last seen at ${clockTime(lastSeenTime)}, and was down for up to ${downtime}.`,
        workloads && `Its workloads include ${workloads}.`,
      );
    }
    case "upgrade":
      return `The version changed from ${entry.from} to ${entry.to}.`;
    case "erasure": {
      const reasons = {
        expired: "because they had expired",
        diskSpace: "early, because the node needed the room",
        tooMany: "early, because the cluster had too many deleted claims",
        requested: "on request",
      };
      return `The files of the deleted claim ${entry.claim} were erased ${reasons[entry.reason]}.`;
    }
    case "alert":
      return `Sent to ${entry.receiver}${entry.isResolved ? " as resolved" : ""}: ${entry.title}`;
    case "gap":
      return entry.reason === "discarded"
        ? "Some entries from this period were discarded, because there were too many."
        : "Nothing was recorded: the servers were off, had no quorum, or ran without monitoring.";
    default:
      return "This entry needs a newer version of kubun.";
  }
}
