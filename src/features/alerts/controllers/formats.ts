/**
 * Request formats for ntfy (https://docs.ntfy.sh/publish/), Slack incoming webhooks, and Alertmanager's `POST
 * /api/v2/alerts`.
 */
import { formatTime } from "#api/index.ts";
import {
  describeEffect,
  effectRankOf,
  type ProblemCatalog,
  type ProblemObject,
  problemOwnerOf,
  type RootCauseProblem,
  selectProblems,
} from "#api/problems/index.ts";
import { fairOrder, quotedLine, shortLine } from "#lib/base/index.ts";
import type { AlertFormat } from "../api/alert-receiver.ts";
import { type Alert, type AlertChanges, overflowCode } from "./tracker.ts";

/** A `test` is sent on request. A `greeting` confirms that a receiver works, initially or after a failure. */
export type AlertMessage = ({ readonly type: "changes" } & AlertChanges) | { readonly type: "test" | "greeting" };

export interface AlertMessageContext {
  readonly receiver: string;
  readonly clusterId: string;
  readonly nowMs: number;
  /** Earlier resolutions, which Alertmanager asks its clients to repeat. */
  readonly resolutions?: readonly Resolution[];
}

export interface Resolution {
  readonly alert: Alert;
  readonly endMs: number;
}

export interface AlertPayload {
  readonly headers: Readonly<Record<string, string>>;
  /** If empty, the request is a GET. */
  readonly body: string;
}

/**
 * Alertmanager resolves an alert after this time. It is long enough to survive a few failed resends and a leader
 * change.
 */
const lifetimeMs = 10 * 60_000;
const resolutionRepeatMs = 5 * 60_000;
/**
 * Room for the alerts in a chat message. ntfy turns more than 4,096 bytes into an attachment, and Discord, which takes
 * Slack's format, refuses more than 2,000 characters.
 */
const roomOf = (format: AlertFormat): { readonly size: number; readonly sizeOf: (text: string) => number } =>
  format === "slack"
    ? { size: 1_600, sizeOf: (text) => slackText(text).length }
    : { size: 3_500, sizeOf: (text) => new TextEncoder().encode(text).length };
/** A title of this length always fits, however much of it needs escaping. */
const fittingLength = 250;
const consequencesShownMax = 4;
const describedAlertsMax = 3;
const json = { "Content-Type": "application/json" };

export function alertFromProblem(catalog: ProblemCatalog, problem: RootCauseProblem, nowMs: number): Alert {
  const {
    id,
    code,
    severity,
    object,
    since: startTime = formatTime(nowMs),
    detail,
    command,
    consequences = [],
  } = problem;
  const { what, remedy } = catalog.explain(problem);
  const effect = describeEffect(problem, (time) => `${formatTime(Date.parse(time)).slice(11, 16)} UTC`);
  const outages = [problem, ...consequences].flatMap(({ effect: each, object: { namespace } }) =>
    // Going from down to partly down is no news.
    each ? ["partlyDown", each.state].map((state) => `${namespace} ${state} ${each.application}`) : [],
  );
  const critical = consequences
    .filter((each) => each.severity === "critical")
    .map((each) => `${problemOwnerOf(each.object)} ${nameOf(each.object)}`);
  const more = consequences.length - consequencesShownMax;
  const lines = [
    detail && `Why: ${quotedLine(detail)}`,
    ...selectProblems(consequences, consequencesShownMax)
      .toSorted((a, b) => effectRankOf(b.effect) - effectRankOf(a.effect))
      .map((each) => shortLine(`Effect on ${nameOf(each.object)}: ${catalog.explain(each).what}`)),
    more > 0 && `Further effects: ${more}`,
    `To do: ${shortLine(remedy)}`,
    command && `Next: ${shortLine(command)}`,
  ];
  return {
    id,
    code,
    severity,
    ...object,
    summary: shortLine(what),
    startTime,
    ...(effect && { effect: shortLine(effect) }),
    consequences: [...new Set([...outages, ...critical])],
    description: lines.filter(Boolean).join("\n"),
  };
}

const nameOf = ({ kind, namespace, name }: ProblemObject): string =>
  shortLine(`${kind} ${namespace ? `${namespace}/` : ""}${name}`);

/** Returns the effect, if there is one, followed by the problem. */
export const alertTitleOf = ({ effect, summary }: Alert): string => (effect ? `${effect} ${summary}` : summary);

export function alertPayloadOf(format: AlertFormat, message: AlertMessage, context: AlertMessageContext): AlertPayload {
  if (format === "heartbeat") return { headers: {}, body: "" };
  if (format === "alertmanager") return { headers: json, body: JSON.stringify(alertmanagerAlerts(message, context)) };
  const { title, text } = textOf(format, message, context);
  if (format === "slack") return { headers: json, body: JSON.stringify({ text: `*${title}*\n${slackText(text)}` }) };
  const begun = message.type === "changes" ? message.begun : [];
  const isCritical = begun.some(({ severity }) => severity === "critical");
  const tag = isCritical ? "rotating_light" : begun.length > 0 ? "warning" : "white_check_mark";
  const headers = { Title: title, Priority: isCritical ? "high" : "default", Tags: tag };
  return { headers: { ...headers, "Content-Type": "text/plain; charset=utf-8" }, body: text };
}

const greetings = {
  test: "This is a test. Cluster problems are sent here when they start and when they are resolved.",
  greeting: "The cluster can reach this receiver. Problems that were resolved before this message were not sent.",
} as const;

function textOf(
  format: AlertFormat,
  message: AlertMessage,
  { receiver }: AlertMessageContext,
): { readonly title: string; readonly text: string } {
  const sender = `kubun (${receiver})`;
  if (message.type !== "changes") return { title: `${sender}: the receiver works`, text: greetings[message.type] };
  const { begun, replaced, ended } = message;
  const counts = Object.entries({
    new: begun.length - replaced.length,
    worse: replaced.length,
    resolved: ended.length,
  }).map(([label, count]) => count > 0 && `${count} ${label}`);
  const shown = [...entriesOf(format, message).values()];
  const more = begun.length + ended.length - shown.length;
  return {
    title: `${sender}: ${counts.filter(Boolean).join(", ")}`,
    text: [...shown, ...(more > 0 ? [`${more} more. "agent status" shows the current problems.`] : [])].join("\n\n"),
  };
}

/** Returns the IDs of the new outages that a chat message has no room for. */
export function omittedOutagesOf(format: AlertFormat, changes: AlertChanges): ReadonlySet<string> {
  const entries = entriesOf(format, changes);
  return new Set(changes.begun.filter((each) => each.effect && !entries.has(each)).map(({ id }) => id));
}

/** Returns the text of each alert that fits into a chat message. The namespaces take turns, each with its worst first. */
function entriesOf(format: AlertFormat, { begun, ended }: AlertChanges): ReadonlyMap<Alert, string> {
  const { size, sizeOf } = roomOf(format);
  let free = size;
  const entries = new Map<Alert, string>();
  const append = (alert: Alert, text: string): void => {
    const needed = sizeOf(text) + 2;
    if (needed > free) return;
    free -= needed;
    entries.set(alert, (entries.get(alert) ?? "") + text);
  };

  const rankOf = ({ effect, code }: Alert) => (effect ? 0 : code === overflowCode ? 1 : 2);
  const worstFirst = begun.toSorted((a, b) => a.severity.localeCompare(b.severity) || rankOf(a) - rankOf(b));
  const resolved = new Set(ended);
  const titleOf = (alert: Alert): string => {
    const line = `${nameOf(alert)}: ${alert.summary}`;
    if (resolved.has(alert)) return `RESOLVED ${line}`;
    return `${alert.effect ? `${alert.effect}\n` : ""}${alert.severity.toUpperCase()} ${line}`;
  };
  const all = fairOrder([...worstFirst, ...ended], problemOwnerOf);
  for (const alert of all) {
    const title = titleOf(alert);
    append(alert, sizeOf(title) + 2 > size ? shortLine(title, fittingLength) : title);
  }
  if (begun.length <= describedAlertsMax)
    for (const alert of worstFirst)
      if (alert.description && entries.has(alert)) append(alert, `\n${alert.description}`);
  return entries;
}

/** Escapes text so that it cannot become markup, a disguised link or a mention, also in Mattermost and Discord. */
const slackText = (text: string): string =>
  text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll(/@(?!sha256:)/g, "@ ")
    .replaceAll("](", "] (")
    .replaceAll("`", "'")
    .replaceAll(/\S+/g, (word) => (/[*~]|\|\||\b_|_\b/.test(word) ? `\`${word}\`` : word));

function alertmanagerAlerts(
  message: AlertMessage,
  { clusterId: cluster, nowMs, resolutions = [] }: AlertMessageContext,
): readonly object[] {
  if (message.type === "greeting") return [];
  if (message.type !== "changes") {
    const labels = { alertname: "KubunTest", severity: "info", cluster };
    return [{ labels, annotations: { summary: greetings.test }, endsAt: formatTime(nowMs + 2 * 60_000) }];
  }
  const until = (endMs: number) => (alert: Alert) => {
    const { id: problem, code: alertname, severity, kind, name, namespace, description, startTime } = alert;
    return {
      labels: { alertname, severity, cluster, kind, name, namespace, problem },
      annotations: { summary: alertTitleOf(alert), description },
      // Alertmanager rejects an alert that ends before it starts, and a node's clock may be ahead.
      startsAt: formatTime(Math.min(Date.parse(startTime) || nowMs, nowMs, endMs)),
      endsAt: formatTime(endMs),
    };
  };
  return [
    ...resolutionsAfter(message, resolutions, nowMs).map(({ alert, endMs }) => until(endMs)(alert)),
    ...message.firing.map(until(nowMs + lifetimeMs)),
  ];
}

/**
 * Returns the resolutions that Alertmanager gets with these changes. It ignores an end that is in its own future, so
 * each is repeated for five minutes, unless the alert fires again.
 *
 * @see github.com/prometheus/alertmanager, docs/alerts_api.md
 */
export function resolutionsAfter(
  { ended, replaced, firing }: AlertChanges,
  earlier: readonly Resolution[],
  nowMs: number,
): readonly Resolution[] {
  // Labels identify an alert, so a new severity makes it another one.
  const keyOf = ({ id, severity }: Alert): string => `${severity} ${id}`;
  const open = new Set(firing.map(keyOf));
  return [...earlier, ...[...ended, ...replaced].map((alert) => ({ alert, endMs: nowMs }))].filter(
    ({ alert, endMs }) => !open.has(keyOf(alert)) && nowMs - endMs <= resolutionRepeatMs,
  );
}
