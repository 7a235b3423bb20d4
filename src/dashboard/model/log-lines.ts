/** Merges the logs of several containers into one chronological list. */
import { annotatedContainerOf, isConditionTrue } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { sortedBy } from "./filter.ts";

export interface LogSource {
  readonly id: string;
  readonly pod: Pod;
  readonly container: string;
  readonly isPrevious: boolean;
  readonly isRunning: boolean;
  /** Changes whenever the container starts or exits. */
  readonly state: string;
}

/** Returns the containers that have a log for their current or last run, or with `isPrevious` for the previous run. */
export function logSources(pods: readonly Pod[], isPrevious: boolean): readonly LogSource[] {
  return pods.flatMap((pod) => {
    const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = pod.status ?? {};
    return [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses]
      .filter(({ state, lastState }) => lastState?.terminated || (!isPrevious && (state?.running || state?.terminated)))
      .map(({ name: container, state, restartCount }) => {
        const isRunning = state?.running !== undefined && !isPrevious;
        return {
          id: `${pod.metadata.uid}/${container}`,
          pod,
          container,
          isPrevious,
          isRunning,
          state: `${restartCount} ${isRunning}`,
        };
      });
  });
}

/** Returns the containers that can run a shell. The first is the default container of the healthiest pod. */
export function shellTargets(pods: readonly Pod[]): readonly LogSource[] {
  const rankOf = ({ pod, container }: LogSource) => {
    const { metadata, spec, status } = pod;
    const main = annotatedContainerOf(pod) ?? spec.containers[0]?.name;
    const flaws = [metadata.deletionTimestamp, container !== main, !isConditionTrue(status?.conditions, "Ready")];
    return flaws.map((flaw) => (flaw ? 1 : 0)).join("");
  };
  return sortedBy(
    logSources(pods, false).filter(({ isRunning }) => isRunning),
    rankOf,
  );
}

export interface LogLine {
  /** RFC 3339 with nine fractional digits, so that string order equals time order. */
  readonly time: string;
  /** `pod/container`. */
  readonly source: string;
  readonly text: string;
}

export interface LogSearchResult {
  /** Oldest first. */
  readonly lines: readonly LogLine[];
  /** There are earlier matches, or some logs were not searched. */
  readonly isCut: boolean;
  readonly silentNodes: readonly string[];
}

/** Returns the form of `LogLine.time`. */
export function sortableTimeOf(time: string): string {
  const [seconds, fraction = ""] = time.slice(0, -1).split(".");
  return `${seconds}.${fraction.padEnd(9, "0")}Z`;
}

/** Adds the found lines that were not streamed. Lines that a program wrote at once have the same time. */
export function withFoundLines(streamed: readonly LogLine[], found: readonly LogLine[]): readonly LogLine[] {
  const keyOf = ({ time, source, text }: LogLine) => `${time} ${source} ${text}`;
  const known = Map.groupBy(streamed, keyOf);
  return mergeLogLines(
    found.filter((line) => !known.get(keyOf(line))?.pop()),
    streamed,
  );
}

export const logViewerLinesMax = 20_000;
const lineLengthMax = 8_192;
const escapeSequences = /\x1b\[[0-?]*[ -/]*[@-~]|\r/g;

export const printableLogText = (text: string): string => text.slice(0, lineLengthMax).replace(escapeSequences, "");

/** Labels each `pod/container` with its container's name, or with its pod's name if several pods have that container. */
export function logSourceLabels(sources: readonly string[]): ReadonlyMap<string, string> {
  const byContainer = Map.groupBy(new Set(sources), (source) => source.split("/")[1]!);
  const labelOf = (source: string, container: string) => {
    const pod = source.split("/")[0];
    return pod.startsWith(container) ? pod : source;
  };
  return new Map(
    [...byContainer].flatMap(([container, all]) =>
      all.map((source) => [source, all.length === 1 ? container : labelOf(source, container)] as const),
    ),
  );
}

/** Parses one container's log, requested with `timestamps=true`, across any number of connections. */
export class LogReader {
  readonly #source: string;
  #rest = "";
  #lastTime = "";
  #knownUntil = "";

  constructor(source: string) {
    this.#source = source;
  }

  /**
   * Call before each connection. Returns the `sinceTime` to use, or "" the first time. `sinceTime` has one-second
   * resolution, so `read` drops the repeated lines.
   */
  resume(): string {
    this.#rest = "";
    this.#knownUntil = this.#lastTime;
    return this.#lastTime && `${this.#lastTime.slice(0, 19)}Z`;
  }

  read(chunk: string): readonly LogLine[] {
    const texts = (this.#rest + chunk).split("\n");
    this.#rest = texts.pop()!.slice(0, lineLengthMax);
    const lines: LogLine[] = [];
    for (const whole of texts) {
      const [stamp = "", time] = /^(\d{4}-\d\d-\d\dT[\d:]{8}(?:\.\d+)?Z) ?/.exec(whole) ?? [];
      if (time) this.#lastTime = sortableTimeOf(time);
      if (time && this.#lastTime <= this.#knownUntil) continue;
      const text = printableLogText(whole.slice(stamp.length));
      lines.push({ time: this.#lastTime, source: this.#source, text });
    }
    return lines;
  }

  /** Returns an exited container's last line, if it has no trailing newline. */
  finish(): readonly LogLine[] {
    return this.#rest === "" ? [] : this.read("\n");
  }
}

/** Keeps the newest `logViewerLinesMax` lines. Lines with the same timestamp keep their order. */
export function mergeLogLines(lines: readonly LogLine[], added: readonly LogLine[]): readonly LogLine[] {
  return [...lines, ...added]
    .sort((a, b) => (a.time === b.time ? 0 : a.time < b.time ? -1 : 1))
    .slice(-logViewerLinesMax);
}

export const wantedWordsOf = (filter: string): readonly string[] =>
  filter.split(/\s+/).filter((word) => word !== "" && !word.startsWith("!"));

/** Splits `text` so that the parts at odd indexes are filter matches. */
export function splitByMatches(text: string, filter: string): readonly string[] {
  const words = wantedWordsOf(filter);
  if (words.length === 0) return [text];
  return text.split(new RegExp(`(${words.map(escapeRegExp).join("|")})`, "i"));
}

/** Browsers from 2024 lack `RegExp.escape`. */
export const escapeRegExp = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
