/**
 * Breaks down a CPU profile by source directory:
 *
 * ```
 * bun --cpu-prof --cpu-prof-name=run.cpuprofile cmd/agent/main.ts bench million --pods 20000 …
 * bun scripts/profile-parts.ts run.cpuprofile [--per 20000] [--functions 30] [--below requirementMatches]
 * ```
 *
 * Time in runtime built-ins (JSON, Map, TextEncoder) is attributed to the kubun function that called them. `--below
 * NAME` counts only time inside functions with that name, grouped by caller. The profile covers only the main thread.
 */
import { readFileSync } from "node:fs";

interface Profile {
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number };
    readonly children?: readonly number[];
  }[];
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

const [file = "", ...flags] = process.argv.slice(2);
const flag = (name: string) => flags[flags.indexOf(name) + 1 || flags.length];
const per = Number(flag("--per") ?? 1);
const functionsMax = Number(flag("--functions") ?? 0);
const below = flag("--below");
const { nodes, samples, timeDeltas } = JSON.parse(readFileSync(file, "utf8")) as Profile;

const byId = new Map(nodes.map((node) => [node.id, node]));
const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id] as const)));
const parts = new Map<string, number>();
const functions = new Map<string, number>();
for (const [index, leaf] of samples.entries()) {
  const id = below === undefined ? leaf : callerOf(leaf, below);
  if (id === undefined) continue;
  const { part, name } = ownerOf(id);
  const microseconds = timeDeltas[index]! / per;
  parts.set(part, (parts.get(part) ?? 0) + microseconds);
  functions.set(name, (functions.get(name) ?? 0) + microseconds);
}
print(parts, Number.POSITIVE_INFINITY);
if (functionsMax > 0) print(functions, functionsMax);

/** Returns the caller of the outermost function called `name`, or undefined if none is on the stack. */
function callerOf(leaf: number, name: string): number | undefined {
  let caller: number | undefined;
  for (let id: number | undefined = leaf; id !== undefined; id = parents.get(id)) {
    if (byId.get(id)!.callFrame.functionName === name) caller = parents.get(id);
  }
  return caller;
}

function ownerOf(leaf: number): { readonly part: string; readonly name: string } {
  for (let id: number | undefined = leaf; id !== undefined; id = parents.get(id)) {
    const { url, functionName, lineNumber } = byId.get(id)!.callFrame;
    const path = /\/src\/(.+)$/.exec(url)?.[1];
    if (path === undefined) continue;
    const directories = path.split("/").slice(0, -1);
    return {
      part: directories.slice(0, 2).join("/"),
      name: `${functionName || "(anonymous)"} ${path}:${lineNumber + 1}`,
    };
  }
  const { functionName } = byId.get(leaf)!.callFrame;
  return { part: functionName, name: functionName };
}

function print(times: ReadonlyMap<string, number>, countMax: number): void {
  const sorted = [...times].sort(([, a], [, b]) => b - a).slice(0, countMax);
  const total = [...times.values()].reduce((sum, each) => sum + each, 0);
  for (const [name, microseconds] of [["total", total] as const, ...sorted]) {
    if (microseconds >= total / 1_000) process.stdout.write(`${microseconds.toFixed(1).padStart(12)} µs  ${name}\n`);
  }
  process.stdout.write("\n");
}
