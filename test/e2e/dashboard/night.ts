/** Plays the monitoring API, which simulated clusters lack, with the history of a bad night. */
import {
  compileLogPattern,
  type LogRecord,
  type MetricsHistory,
  type TimelineEntry,
} from "#features/monitoring/api/index.ts";

const minuteMs = 60_000;

/** Returns a function that answers a request. All times below are minutes before `nowMs`. */
export function recordedNight(nowMs: number): (url: URL) => string {
  const at = (minutes: number) => new Date(nowMs - minutes * minuteMs).toISOString();
  const named = (kind: string, name: string) => ({ kind, name, namespace: "default" });
  const shop = named("Deployment", "shop");
  const entries: readonly TimelineEntry[] = [
    { type: "reboot", time: at(900), object: { kind: "Node", name: "node-2" }, workloads: ["default/shop"] },
    {
      type: "crash",
      time: at(600),
      object: named("CronJob", "report"),
      container: "report",
      exitCode: 2,
      reason: "Error",
    },
    {
      type: "release",
      time: at(364),
      object: named("Application", "shop"),
      number: 7,
      user: "jane",
      status: "Succeeded",
    },
    {
      type: "problem",
      time: at(360),
      endTime: at(320),
      object: shop,
      problem: {
        id: "oom",
        code: "PodOutOfMemory",
        severity: "critical",
        object: shop,
        parameters: { container: "shop", limit: "128Mi", restarts: 1 },
        effect: { application: "shop", state: "down" },
      },
    },
    { type: "alert", time: at(359), object: shop, receiver: "phone", title: "shop is down", isResolved: false },
    ...["node-1", "node-2", "node-3"].map(
      (name) => ({ type: "reboot", time: at(330), lastSeenTime: at(334), object: { kind: "Node", name } }) as const,
    ),
    { type: "crash", time: at(20), object: shop, container: "shop", exitCode: 9, reason: "Panic" },
  ];
  const run = (minutes: number, object = "Deployment/shop") => {
    const container = object.split("/")[1]!;
    return { time: at(minutes), node: "node-2", object, pod: `${container}-dhz7d`, container, restartCount: 0 };
  };
  const line = (minutes: number, text: string, object?: string) =>
    ({ ...run(minutes, object), type: "line", stream: "stdout", text }) as const;
  const logs = [
    line(600, "no such table: orders", "CronJob/report"),
    line(599, "retrying", "CronJob/report"),
    ...[364, 363, 362].map((minutes) => line(minutes, "waiting for the cache")),
    line(361, "loading the whole catalog (2 GB)"),
    { ...run(360), type: "exit", exitCode: 137, reason: "OOMKilled" },
    { ...run(350), type: "gap", endTime: at(345), reason: "the disk budget was exceeded" },
    { ...run(330), type: "exit", exitCode: 255, reason: "Unknown" },
    ...Array.from({ length: 1100 }, (_, index) => line(24 - index / 275, `GET /items/${index} 200`)),
  ] satisfies LogRecord[];
  const unavailable = { node: "node-3", reason: "the node is not ready" };

  function metrics(startMs: number, untilMs: number, hasRoute: boolean): MetricsHistory {
    const stepMs = Math.ceil((untilMs - startMs) / 300 / minuteMs) * minuteMs;
    const curve = (usual: number, failing: number) =>
      Array.from({ length: Math.ceil((untilMs - startMs) / stepMs) }, (_, index) => {
        const minutes = (nowMs - startMs - index * stepMs) / minuteMs;
        return (
          (minutes > 320 && minutes < 361 ? failing : usual) *
          (1 + Math.sin(minutes / 200) / 4 + Math.sin(minutes) / 40)
        );
      });
    const values = {
      cpuCores: curve(0.1, 0.4),
      memoryBytes: curve(5e7, 1e8),
      restarts: curve(0, 1).map(Math.round),
      ...(hasRoute && {
        requestsPerSecond: curve(12, 9),
        errorsPerSecond: curve(0, 8),
        latencyP95Seconds: curve(0.08, 0.9),
      }),
    };
    return { startMs, stepMs, series: [{ object: "total", values }], unavailable: [unavailable] };
  }

  return ({ pathname, searchParams: query }) => {
    const sinceMs = Number(query.get("sinceMs"));
    const untilMs = Number(query.get("untilMs") ?? Infinity);
    const objects = query.getAll("objects");
    const overlaps = ({ time, endTime = time }: Pick<TimelineEntry, "time" | "endTime">) =>
      Date.parse(time) < untilMs && Date.parse(endTime) >= sinceMs;
    if (pathname.endsWith("/timeline")) return JSON.stringify({ entries: entries.filter(overlaps) });
    if (pathname.endsWith("/metrics"))
      return JSON.stringify(metrics(sinceMs, untilMs, objects.includes("Ingress/shop")));
    const pattern = compileLogPattern(query.get("grep") ?? "");
    const found = logs.filter(
      (each) => overlaps(each) && objects.includes(each.object) && (each.type !== "line" || pattern.test(each.text)),
    );
    return [{ type: "unavailable", ...unavailable }, ...found.slice(-Number(query.get("tailLines")))]
      .map((each) => `${JSON.stringify(each)}\n`)
      .join("");
  };
}
