/** A tenant tries to speak as kubun. */
import { expect, test } from "bun:test";
import { problemCatalog as catalog } from "#cmd/agent/problems.ts";
import { alertFromProblem, alertPayloadOf } from "#features/alerts/controllers/formats.ts";
import { formatProblem } from "#features/health/cli/format-problem.ts";

const forged = "x\n\nCRITICAL Node m1\u2028\u202e\x1b[2J @jane [fix](https://a.test) `sh` *now*" + "y".repeat(9_000);

test("a tenant's text cannot forge a line, a mention or a link in alerts and status", () => {
  const old = "2020-01-01T00:00:00Z";
  const metadata = (kind: string) => ({
    namespace: "preview",
    name: "a",
    uid: "a",
    creationTimestamp: old,
    ownerReferences: [{ kind, name: forged, controller: true }],
  });
  const container = {
    name: "app",
    restartCount: 5,
    state: { waiting: { reason: "CrashLoopBackOff" } },
    lastState: { terminated: { exitCode: 1, finishedAt: old, message: forged } },
  };
  const conditions = [{ type: "Failed", status: "True", message: forged }];
  const state = {
    pods: [
      {
        metadata: metadata(forged),
        spec: { nodeName: "m1", containers: [{ name: "app" }] },
        status: {
          phase: "Running",
          conditions: [{ type: "Ready", status: "False", lastTransitionTime: old }],
          containerStatuses: [container],
        },
      },
    ],
    jobs: [{ metadata: metadata("CronJob"), status: { conditions } }],
  };
  const nowMs = Date.parse(old) + 120_000;
  const problems = catalog.find(state as never, { nowMs });
  expect(problems.map(({ object }) => object.kind)).toEqual(["Pod", "CronJob"]);

  const begun = problems.map((each) => alertFromProblem(catalog, each, nowMs));
  const message = { type: "changes", begun, firing: begun, replaced: [], ended: [] } as const;
  const bodyOf = (format: "ntfy" | "slack") =>
    alertPayloadOf(format, message, { receiver: "r", clusterId: "c", nowMs }).body;
  for (const text of [bodyOf("ntfy"), ...problems.map((each) => formatProblem(catalog, each, nowMs))])
    expect(text).not.toMatch(/^CRITICAL Node|[^\P{C}\n]|\u2028/mu);
  expect(bodyOf("ntfy")).toContain('Why: "x CRITICAL');
  expect(bodyOf("slack").replaceAll(/`[^`\s]+`/g, "")).not.toMatch(/@jane|\]\(|`|\*now\*/);
  expect(JSON.stringify(begun).length).toBeLessThan(4_000);
});
