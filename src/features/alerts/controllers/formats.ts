/**
 * Request formats for ntfy (https://docs.ntfy.sh/publish/), Slack incoming webhooks, and Alertmanager's `POST
 * /api/v2/alerts`.
 */
import { formatTime } from "#api/index.ts";
import type { ProblemCatalog, RootCauseProblem } from "#api/problems/index.ts";
import type { AlertFormat } from "../api/alert-receiver.ts";
import type { Alert, AlertChanges } from "./tracker.ts";

/** A `test` is sent on request. A `greeting` confirms that a receiver works, initially or after a failure. */
export type AlertMessage = ({ readonly type: "changes" } & AlertChanges) | { readonly type: "test" | "greeting" };

export interface AlertMessageContext {
  readonly receiver: string;
  readonly clusterId: string;
  readonly nowMs: number;
}

export interface AlertPayload {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/**
 * Alertmanager resolves an alert after this time. It is long enough to survive a few failed resends and a leader
 * change.
 */
const lifetimeMs = 10 * 60_000;
/** ntfy turns messages over 4096 bytes into attachments. */
const textBytesMax = 3_500;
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
  const affected = consequences.map((each) => `${each.code} of ${each.object.kind} ${each.object.name}`).join(", ");
  const lines = [
    detail && `Why: ${short(detail)}`,
    affected && `Consequences: ${short(affected)}`,
    `To do: ${short(remedy)}`,
    command && `Next: ${short(command)}`,
  ];
  return {
    id,
    code,
    severity,
    ...object,
    summary: short(what),
    startTime,
    description: lines.filter(Boolean).join("\n"),
  };
}

/** Sanitizes and truncates text, which may come from containers and users. */
function short(text: string): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, " ");
  return line.length > 300 ? `${line.slice(0, 300).toWellFormed()}…` : line;
}

export function alertPayloadOf(format: AlertFormat, message: AlertMessage, context: AlertMessageContext): AlertPayload {
  if (format === "alertmanager") return { headers: json, body: JSON.stringify(alertmanagerAlerts(message, context)) };
  const { title, text } = textOf(message, context);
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
  message: AlertMessage,
  { receiver }: AlertMessageContext,
): { readonly title: string; readonly text: string } {
  const sender = `kubun (${receiver})`;
  if (message.type !== "changes") return { title: `${sender}: the receiver works`, text: greetings[message.type] };
  const { begun, ended } = message;
  const counts = [begun.length > 0 && `${begun.length} new`, ended.length > 0 && `${ended.length} resolved`];
  const line = (label: string, { kind, namespace, name, summary }: Alert) =>
    `${label} ${kind} ${namespace ? `${namespace}/` : ""}${name}: ${summary}`;
  const entries = [
    ...begun
      .toSorted((a, b) => a.severity.localeCompare(b.severity))
      .map((each) =>
        [line(each.severity.toUpperCase(), each), ...(begun.length > 3 ? [] : [each.description])].join("\n"),
      ),
    ...ended.map((each) => line("RESOLVED", each)),
  ];
  let bytes = 0;
  const shown = entries.filter((entry) => (bytes += new TextEncoder().encode(entry).length + 2) <= textBytesMax);
  const more = entries.length - shown.length;
  return {
    title: `${sender}: ${counts.filter(Boolean).join(", ")}`,
    text: [...shown, ...(more > 0 ? [`${more} more. "agent status" shows the current problems.`] : [])].join("\n\n"),
  };
}

/** Escapes text so that it cannot become a link or a channel-wide mention. */
const slackText = (text: string): string =>
  text
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll(/@(?=all|channel|everyone|here)/gi, "@ ");

function alertmanagerAlerts(
  message: AlertMessage,
  { clusterId: cluster, nowMs }: AlertMessageContext,
): readonly object[] {
  if (message.type === "greeting") return [];
  if (message.type !== "changes") {
    const labels = { alertname: "KubunTest", severity: "info", cluster };
    return [{ labels, annotations: { summary: greetings.test }, endsAt: formatTime(nowMs + 2 * 60_000) }];
  }
  const until = (endMs: number) => (alert: Alert) => {
    const { id: problem, code: alertname, severity, kind, name, namespace, summary, description, startTime } = alert;
    return {
      labels: { alertname, severity, cluster, kind, name, namespace, problem },
      annotations: { summary, description },
      // Alertmanager rejects an alert that ends before it starts, and a node's clock may be ahead.
      startsAt: formatTime(Math.min(Date.parse(startTime) || nowMs, nowMs)),
      endsAt: formatTime(endMs),
    };
  };
  return [
    ...[...message.ended, ...message.replaced].map(until(nowMs)),
    ...message.firing.map(until(nowMs + lifetimeMs)),
  ];
}
