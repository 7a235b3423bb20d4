/** `kubectl logs`: logs of one or several containers. The monitoring feature adds the history. */
import { allContainersOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { chooseContainer, resolveTargetPod, listPodsBySelector, listTargetPods } from "../../arguments/pod-target.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { readLog } from "../../connection/read-log.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { throwIfAnyErrors, tryEach, UsageError } from "../../errors.ts";
import { LinePrefixer } from "../../output/lines.ts";
import { defineCommand, defineFlags, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

export const logFlags = defineFlags()
  .option("-f, --follow", "print new lines until interrupted")
  .option("-c, --container <name>", "container (default: the first)")
  .option("--all-containers", "print the logs of all containers")
  .option("-l, --selector <selector>", "print the logs of all pods that match this label selector")
  .option("--all-pods", "print the logs of all of a workload's pods, with --prefix")
  .option("--prefix", "prefix each line with its pod and container")
  .option("-p, --previous", "print the logs of the container's previous run")
  .option("--tail <lines>", "number of recent lines to print (default: all, or 10 with -l)")
  .option("--since <duration>", "only lines newer than this, e.g. 5m")
  .option("--since-time <time>", "only lines after this time, e.g. 2026-01-02T15:04:05Z")
  .option("--timestamps", "prefix each line with its time");

const syntax = defineCommand("logs [pod] [container]", "print the logs of containers")
  .with(logFlags)
  // Problems suggest this flag, also in the playground.
  .hiddenOption("--history")
  .kubectlConnected()
  .examples("agent logs web-1", "agent logs -f deploy/web --tail 20", "agent logs -l app=web --prefix -f");

type Options = OptionsOf<typeof syntax>;

export const logsCommand = syntax.runs("non-destructive", printPodLogs);

/** Maximum number of containers, each of which needs its own connection. */
const streamsMax = 50;
/** As in kubectl, the default for `--tail` when a selector is used. */
const selectorTailLines = "10";

interface LogSource {
  readonly pod: Pod;
  readonly container: string;
}

type LogQueryOptions = Pick<Options, "follow" | "previous" | "timestamps" | "tail" | "since" | "sinceTime">;

export async function printPodLogs(
  io: Io,
  target: string | undefined,
  container: string | undefined,
  options: Options,
): Promise<void> {
  if (target !== undefined && options.selector)
    throw new UsageError("specify a pod, or select pods with -l; do not use both");
  if (options.history) io.error("This cluster keeps no log history, so only the latest run is shown.\n");
  const query = logQueryOf(options);
  const session = await openSession(io, options);
  const asked = options.container ?? container;
  const pods = options.selector
    ? await listPodsBySelector(session, options.selector)
    : options.allPods
      ? await listTargetPods(session, target)
      : [await resolveTargetPod(io, session, target)];
  if (pods.length === 0) {
    io.error(`No resources found in ${session.namespace} namespace.\n`);
    return;
  }
  const sources = pods.flatMap((pod): readonly LogSource[] =>
    options.allContainers
      ? allContainersOf(pod.spec).map(({ name }) => ({ pod, container: name }))
      : [{ pod, container: chooseContainer(io, pod, asked) }],
  );
  if (sources.length > streamsMax) {
    throw new UsageError(`${sources.length} containers match; select at most ${streamsMax}`);
  }
  if (options.selector && options.tail === undefined) query.set("tailLines", selectorTailLines);
  const streams = sources.map(
    (source) => () => stream(io, session, source, query, Boolean(options.prefix ?? options.allPods)),
  );
  if (options.follow) throwIfAnyErrors(await allAtOnce(streams));
  else await tryEach(streams, (start) => start());
}

/** Returns the parameters of `pods/log`. */
export function logQueryOf(options: LogQueryOptions): URLSearchParams {
  const query = new URLSearchParams();
  if (options.follow) query.set("follow", "true");
  if (options.previous) query.set("previous", "true");
  if (options.timestamps) query.set("timestamps", "true");
  if (options.tail !== undefined && options.tail !== "-1")
    query.set("tailLines", `${parseIntegerFlag("--tail", options.tail)}`);
  if (options.since !== undefined) query.set("sinceSeconds", parseSince(options.since));
  if (options.sinceTime !== undefined) query.set("sinceTime", options.sinceTime);
  return query;
}

function parseSince(text: string): string {
  const ms = parseDuration(text);
  if (ms <= 0) throw new UsageError(`--since takes a duration above zero, not ${JSON.stringify(text)}`);
  return String(Math.max(1, Math.round(ms / 1000)));
}

async function allAtOnce(streams: readonly (() => Promise<void>)[]): Promise<readonly unknown[]> {
  const results = await Promise.allSettled(streams.map((start) => start()));
  return results.flatMap((result) => (result.status === "rejected" ? [result.reason as unknown] : []));
}

async function stream(
  io: Io,
  session: Session,
  { pod, container }: LogSource,
  query: URLSearchParams,
  prefix: boolean,
): Promise<void> {
  const { name } = pod.metadata;
  const parameters = new URLSearchParams(query);
  parameters.set("container", container);
  const lines = prefix ? new LinePrefixer(`[pod/${name}/${container}] `) : undefined;
  for await (const chunk of readLog(session.client, pod, parameters)) await io.write(lines ? lines.push(chunk) : chunk);
  if (lines) await io.write(lines.end());
}
