import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { parseWarningHeader } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { problemDefinitions } from "#cmd/agent/problems.ts";
import { korean } from "#cmd/dashboard/korean.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import { preferredLanguage } from "../languages/index.ts";
import { drainPlan } from "./changes.ts";
import { applicationFromForm, appNameFromImage } from "./deploy-form.ts";
import { flattenObjectFields } from "./fields.ts";
import { filterMatcherOf, sortedBy } from "./filter.ts";
import { formatCores } from "./format.ts";
import { LogReader, logSourceLabels, logViewerLinesMax, mergeLogLines, splitByMatches } from "./log-lines.ts";
import { wellKnownResources } from "./resources.ts";
import { formatRoute, parseRoute } from "./routes.ts";
import { bestMatches, parsePaletteQuery } from "./search.ts";
import { workloadSummary } from "./summaries.ts";
import { sumUsageSeries } from "./usage.ts";

test("the known resources match the API", () => {
  for (const resource of Object.values(wellKnownResources))
    expect(Object.values<object>(resourceReferences)).toContainEqual(resource);
});

describe("routes", () => {
  const parse = (address: string) => parseRoute(new URL(address, "https://host"));

  test.each([
    "/ui/",
    "/ui/network?namespace=shop&filter=a+b",
    "/ui/applications/shop/compose/my_shop?tab=logs",
    "/ui/applications/shop/compose/shop?tab=monitoring&range=6h&workload=Deployment%2Fweb",
    "/ui/objects/clusterroles.rbac.authorization.k8s.io/system%3Anode",
    "/ui/objects/pods/shop/web?tab=logs&at=2026-01-01T03%3A12%3A00.000Z",
  ])("%s round-trips", (address) => expect(formatRoute(parse(address))).toBe(address));

  test("a crafted link cannot change the path of a request", () => {
    expect(parse("/ui/?namespace=../../secrets&at=x")).toMatchObject({ namespace: "", at: "" });
    for (const path of ["pods/..%2Fx/web", "pods/shop/%E0", "pods/a/b/c"])
      expect(parse(`/ui/objects/${path}`).pageRef).toBeUndefined();
  });
});

describe("logs", () => {
  test("a source is labeled with its container, and a replica with its pod", () => {
    const labels = logSourceLabels(["db-5f-dhz7d/db", "web-6c-b2x4z/web", "web-6c-k8s7q/web", "kv-0/kv", "kv-1/kv"]);
    expect([...labels.values()]).toEqual(["db", "web-6c-b2x4z", "web-6c-k8s7q", "kv-0", "kv-1"]);
  });

  test("lines may arrive in chunks, and are not repeated after a reconnect", () => {
    const reader = new LogReader("web/app");
    const texts = (chunk: string) => reader.read(chunk).map(({ text }) => text);
    expect([
      reader.resume(),
      texts("2026-01-01T00:00:01.5Z \x1b[31mone\x1b[0m\n2026-01-01T00:00:01.75Z tw"),
      texts("o\n"),
    ]).toEqual(["", ["one"], ["two"]]);
    expect(reader.resume()).toBe("2026-01-01T00:00:01Z");
    expect(
      texts(
        "2026-01-01T00:00:01.5Z one\n2026-01-01T00:00:01.75Z two\n2026-01-01T00:00:01.8Z three\n2026-01-01T00:00:02Z end",
      ),
    ).toEqual(["three"]);
    expect(reader.finish().map(({ text }) => text)).toEqual(["end"]);
  });

  test("lines are merged by time, and the oldest are dropped", () => {
    const line = (time: string) => ({ time, source: "", text: "" });
    const merged = mergeLogLines(Array(logViewerLinesMax - 1).fill(line("2")), [line("3"), line("1")]);
    expect([merged.length, merged[0]!.time, merged.at(-1)!.time]).toEqual([logViewerLinesMax, "2", "3"]);
  });

  test("a filter matches literally, not as a regular expression", () =>
    expect(splitByMatches("GET /a(b).", "A( !get")).toEqual(["GET /", "a(", "b)."]));
});

test("a filter matches rows with all included words and no excluded word", () => {
  expect(["web running", "web pending", "db pending"].filter(filterMatcherOf(" WEB !running !"))).toEqual([
    "web pending",
  ]);
});

test("rows without a value sort last, ascending or descending", () => {
  const rows = [{ n: 2 }, {}, { n: 10 }] as { n?: number }[];
  expect([false, true].map((down) => sortedBy(rows, ({ n }) => n, down).map(({ n }) => n))).toEqual([
    [2, 10, undefined],
    [10, 2, undefined],
  ]);
});

test("the search ranks exact names first, and recognizes verbs", () => {
  const all = ["my-web", "web-1", "web", "db"].map((title) => ({ title, keywords: "Pod" }));
  expect(bestMatches(all, "pod web", 9).map(({ title }) => title)).toEqual(["web", "web-1", "my-web"]);
  expect(["logs web", "logs", "constructor x"].map(parsePaletteQuery)).toEqual([
    { tab: "logs", query: "web" },
    { query: "logs" },
    { query: "constructor x" },
  ]);
});

test.each([
  [{ replicas: 2, updatedReplicas: 2, readyReplicas: 2 }, "ready"],
  [{ replicas: 2, updatedReplicas: 2, readyReplicas: 1 }, "degraded"],
  [{ replicas: 3, updatedReplicas: 1, readyReplicas: 2 }, "updating"],
  [{ replicas: 2, updatedReplicas: 2 }, "unavailable"],
  [{ readyReplicas: 2, conditions: [{ reason: "ProgressDeadlineExceeded" }] }, "stuck"],
] as const)("a Deployment with the status %j is %s", (status, state) => {
  expect(
    workloadSummary("Deployment", { metadata: {}, spec: { replicas: 2 }, status } as unknown as Deployment).state,
  ).toBe(state);
});

test("a drain skips DaemonSet pods, and warns about unmanaged pods", () => {
  const pod = (name: string, kind?: string) =>
    ({ metadata: { name, ownerReferences: kind ? [{ kind, controller: true }] : [] } }) as Pod;
  const daemon = pod("a", "DaemonSet");
  const replica = pod("b", "ReplicaSet");
  const single = pod("c");
  expect(drainPlan([daemon, replica, single])).toEqual({ evicted: [replica, single], lost: [single] });
});

test("time series with misaligned samples are summed without dips", () => {
  const series = (offsetMs: number, minutes: readonly number[]) =>
    minutes.map((minute) => [minute * 60_000 + offsetMs, 1, 10] as const);
  expect(sumUsageSeries([series(0, [0, 1, 2, 3, 4]), series(20_000, [0, 1])]).map(([, cores]) => cores)).toEqual([
    2, 2, 2, 1, 1,
  ]);
});

test("any object can be flattened to a list of fields", () => {
  const object = {
    kind: "Role",
    metadata: { name: "a" },
    rules: [{ apiGroups: ["", "apps"] }],
    status: { conditions: [{}], on: false, more: 1 },
  };
  expect(flattenObjectFields(object, 2)).toEqual([
    ["rules[0].apiGroups", '"", apps'],
    ["status.on", "false"],
  ]);
});

test("server warnings are read from the Warning header", () => {
  expect(parseWarningHeader(String.raw`299 - "violates \"restricted\", twice", 299 - "b"`)).toEqual([
    'violates "restricted", twice',
    "b",
  ]);
});

test("quantities are formatted compactly", () => {
  expect([...[0, 0.0012, 0.25, 1.5].map(formatCores), ...[0, 1536, 2 ** 29].map(formatBinaryBytes)]).toEqual([
    "0",
    "1.2m",
    "250m",
    "1.5",
    "0 B",
    "1.5 KiB",
    "512 MiB",
  ]);
});

test("the form derives the name and host, and reports missing fields", () => {
  expect(["localhost:5000/acme/Web_Shop:1", "nginx@sha256:00", "9:1"].map(appNameFromImage)).toEqual([
    "web-shop",
    "nginx",
    "",
  ]);
  expect(applicationFromForm({ image: "shop:1", port: "80", variables: "A=b=c\n" })).toMatchObject({
    name: "shop",
    hosts: ["shop.localhost"],
    env: new Map([["A", "b=c"]]),
  });
  expect(applicationFromForm({ image: "shop", host: "a.test" })).toEqual({ error: "hostWithoutPort" });
  expect(applicationFromForm({ image: "shop", variables: "A" })).toEqual({ error: "variableWithoutValue" });
});

describe("languages", () => {
  test("selects the browser's first supported language", () => {
    expect([["", "de", "ko-KR", "en"], ["constructor"]].map(preferredLanguage)).toEqual(["ko", "en"]);
  });

  test("the Korean problem texts use only placeholders that exist", () => {
    const placeholders = (text: object): readonly string[] => JSON.stringify(text).match(/\{\w+\}/g) ?? [];
    const translated = korean.problemTexts!;
    for (const [code, text] of Object.entries(problemDefinitions)) {
      expect(placeholders(text)).toEqual(expect.arrayContaining([...placeholders(translated[code]!)]));
    }
  });
});
