import { expect, test } from "bun:test";
import { compareSamples } from "./compare.ts";

const sample = (system: string, work: string, seconds: number, more: object = {}) => ({
  system,
  work,
  seconds,
  input: "1 MB",
  client: "kubectl",
  clientCpuSeconds: 0,
  ...more,
});

test("each row has its peer's goal, and the worst comes first", () => {
  const rows = compareSamples([
    sample("kubun", "alone", 9),
    sample("kubun", "backup", 7),
    sample("restic", "backup", 5),
    sample("kubun", "export", 6),
    sample("tar", "export", 2),
    sample("tar", "export", 0.1, { input: "1 kB" }),
    sample("kubun", "proxy", 2, { cpuSeconds: 3 }),
    sample("kubun", "proxy", 4, { cpuSeconds: 0.1, client: "agent" }),
    sample("upstream", "proxy", 4, { cpuSeconds: 2 }),
    sample("upstream", "proxy", 1, { cpuSeconds: 1, client: "curl" }),
  ]);
  expect(rows.map(({ work, client, gap }) => `${work} ${client} ${gap}`)).toEqual([
    "proxy agent 4",
    "proxy kubectl 3",
    "export kubectl 2",
    "backup kubectl 1",
    "alone kubectl undefined",
  ]);
});
