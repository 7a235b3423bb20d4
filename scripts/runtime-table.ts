/**
 * Runs the contract suite on every real runtime and writes the table of docs/guides/runtimes.md. Needs root.
 *
 *   bun scripts/runtime-table.ts [more containerd programs]
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ContractOutcome } from "#test/conformance/runtime/contract.ts";
import { run } from "./run.ts";

const page = "docs/guides/runtimes.md";
const suite = (name: string) => ["bun", "test", "--timeout=120000", `test/conformance/runtime/${name}.test.ts`];
const runs = [
  { command: suite("embedded"), env: {} },
  { command: suite("cri"), env: {} },
  ...process.argv.slice(2).map((binary) => ({ command: suite("cri"), env: { KUBUN_CONTAINERD: binary } })),
  { command: ["scripts/with-docker.sh", ...suite("docker")], env: {} },
];

const directory = mkdtempSync(join(tmpdir(), "kubun-runtimes-"));
const columns = await Promise.all(
  runs.map(async ({ command, env }, index) => {
    const report = join(directory, String(index));
    writeFileSync(report, "");
    const { code, stderr } = await run(command, { env: { ...env, KUBUN_CONTRACT_REPORT: report } });
    if (code !== 0) {
      console.log(stderr);
      process.exitCode = 1;
    }
    const lines = readFileSync(report, "utf8").split("\n").filter(Boolean);
    return lines.map((line) => JSON.parse(line) as ContractOutcome);
  }),
);
rmSync(directory, { recursive: true });

const cellOf = (outcomes: readonly ContractOutcome[], title: string): string => {
  const outcome = outcomes.find((each) => each.title === title);
  return outcome === undefined ? "**fails**" : outcome.isSupported ? "yes" : "**no**";
};
const rows = [
  ["check", ...columns.map((outcomes) => outcomes[0]?.runtime ?? "?")],
  ["-", ...columns.map(() => "-")],
  ...columns[0]!.map(({ title }) => [title, ...columns.map((outcomes) => cellOf(outcomes, title))]),
];
const table = rows.map((cells) => `| ${cells.join(" | ")} |\n`).join("");
writeFileSync(
  page,
  readFileSync(page, "utf8").replace(/^\| check .*/ms, () => table),
);
await run(["bun", "fmt", "--no-script", page]);
