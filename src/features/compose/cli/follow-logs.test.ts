import { expect, test } from "bun:test";
import type { Io } from "#cli/index.ts";
import { logTimeOf } from "#features/monitoring/api/index.ts";
import type { ProjectHandle, ProjectSnapshot } from "../api/index.ts";
import { ProjectLogs } from "./follow-logs.ts";

const metadata = { name: "web", creationTimestamp: logTimeOf(0), annotations: { "compose.kubun.dev/service": "web" } };
const snapshotAt = (restartCount: number) =>
  ({
    workloads: [{ kind: "Deployment", metadata }],
    pods: [
      { metadata, status: { containerStatuses: [{ name: "web", containerID: `${restartCount}`, restartCount }] } },
    ],
  }) as unknown as ProjectSnapshot;

const run = { object: "Deployment/web", pod: "web", container: "web", restartCount: 0, time: logTimeOf(1) };
const line = { ...run, type: "line", text: "1" };
const exit = { ...run, type: "exit", exitCode: 0 };
const warning = expect.stringContaining("web-1 restarted");

// The text of each line is its time.
test.each([
  { when: "keeps running", history: [line], restarts: 0, live: [1, 2], expected: ["1", "2"] },
  { when: "has no history", history: [], restarts: 0, live: [1, 2], expected: ["1", "2"] },
  { when: "restarts", history: [line, exit], restarts: 1, live: [2], expected: ["1", "2"] },
  { when: "restarts before its status says so", history: [line, exit], restarts: 0, live: [2], expected: ["1", "2"] },
  { when: "exits and restarts", history: [line], restarts: 1, live: [3], expected: ["1", warning, "3"] },
  { when: "restarts twice", history: [line, exit], restarts: 2, live: [3], expected: ["1", warning, "3"] },
])("no line is repeated or silently lost if a container $when", async ({ history, restarts, live, expected }) => {
  let output = "";
  const raw = async (path: string) => {
    const lines = path.includes("/pods/")
      ? live.map((ms) => (path.includes("timestamps") ? `1970-01-01T09:00:00.00${ms}+09:00 ${ms}` : ms))
      : history.map((record) => JSON.stringify(record));
    return new Response(lines.map((each) => `${each}\n`).join(""));
  };
  const logs = new ProjectLogs(
    { write: (bytes: Uint8Array) => (output += Buffer.from(bytes).toString()) } as unknown as Io,
    { client: { raw }, warn: (text: string) => (output += `${text}\n`) } as unknown as ProjectHandle,
    { services: [], query: new URLSearchParams(), hasPrefix: false, hasColor: false },
  );
  await logs.printHistory(snapshotAt(0));
  logs.update(snapshotAt(restarts));
  await logs.drained();
  expect(output.trim().split("\n")).toEqual([...expected]);
});
