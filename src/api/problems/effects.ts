/** The sentence with which `agent status`, alerts, the timeline and the dashboard introduce a problem. */
import { fairOrder } from "#lib/base/index.ts";
import { fillTemplate } from "./catalog.ts";
import type { RootCauseProblem } from "./causes.ts";
import { type ProblemEffect, problemOwnerOf } from "./problem.ts";

export const effectTexts = {
  down: "{application} is down: {cause}.",
  partlyDown: "{application} is partly down: {cause}.",
  onlyService: "it",
  database: "its database",
  service: "its service {service}",
  noReadyPod: "{subject} has no ready pod",
  unreachable: "{subject} is on {node}, which stopped responding at {time}",
  shutDown: "{subject} is on {node}, which was shut down at {time}",
  notReady: "{subject} is on {node}, which has not been ready since {time}",
  others: "Also affected: {applications}.",
};

const othersShownMax = 5;

/**
 * Describes the worst effect of a problem and its consequences, or returns undefined if no service is down.
 *
 * @example "shop is down: its database is on m1, which stopped responding at 03:02."
 */
export function describeEffect(
  problem: RootCauseProblem,
  formatTime: (time: string) => string,
  texts = effectTexts,
): string | undefined {
  const effects = worstFirst([problem, ...(problem.consequences ?? [])].filter(({ effect }) => effect)).flatMap(
    ({ effect }) => effect ?? [],
  );
  const [worst] = effects;
  if (worst === undefined) return undefined;
  const { application, state, service, isDatabase, node } = worst;
  const subject = fillTemplate(texts[!service ? "onlyService" : isDatabase ? "database" : "service"], { service });
  const time = node && formatTime(node.since);
  const cause = fillTemplate(texts[node?.state ?? "noReadyPod"], { subject, node: node?.name, time });
  const sentence = fillTemplate(texts[state], { application, cause });
  const [, ...others] = new Set(effects.map((each) => each.application));
  if (others.length === 0) return sentence;
  const more = others.length - othersShownMax;
  const applications = others.slice(0, othersShownMax).join(", ") + (more > 0 ? ` (+${more})` : "");
  return `${sentence} ${fillTemplate(texts.others, { applications })}`;
}

/** Returns the problems to show if only `countMax` fit, in their original order: the worst ones of each namespace. */
export function selectProblems<T extends RootCauseProblem>(problems: readonly T[], countMax: number): readonly T[] {
  // However many namespaces have problems, half of the list is available to the cluster itself.
  const ordered = fairOrder(worstFirst(problems), ({ object }) => object.namespace === undefined);
  const selected = new Set(ordered.slice(0, countMax));
  return problems.filter((each) => selected.has(each));
}

/** The namespaces take turns. */
const worstFirst = <T extends RootCauseProblem>(problems: readonly T[]): readonly T[] =>
  fairOrder(
    problems.toSorted((a, b) => effectRankOf(b.effect) - effectRankOf(a.effect)),
    ({ object }) => problemOwnerOf(object),
  );

/** Higher is worse. A database outranks the services that fail with it. */
export const effectRankOf = (effect: ProblemEffect | undefined): number =>
  effect === undefined ? 0 : (effect.state === "down" ? 3 : 1) + (effect.isDatabase ? 1 : 0);

/** Returns a local time such as `03:02`, or `2027-01-01 03:02` if it is not on the day of `nowMs`. */
export function formatClockTime(time: string, nowMs: number): string {
  const local = localTimestampOf(Date.parse(time));
  return local.slice(local.startsWith(localTimestampOf(nowMs).slice(0, 10)) ? 11 : 0, 16);
}

/** Returns a local time such as `2027-01-01 03:02:09`. */
export const localTimestampOf = (timeMs: number): string =>
  new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");
