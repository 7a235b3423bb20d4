/** The result of a scenario: how to compare it, and how to store it. */
import { isIgnored } from "./ignored.ts";

/** Values by field path. */
export type FieldsByPath = Readonly<Record<string, string>>;
/** Objects by `Kind name`. */
export type TraceState = Readonly<Record<string, FieldsByPath>>;

export interface TraceStep {
  /** What was done, and the response code. */
  readonly action: string;
  /** The objects after the control plane has settled. */
  readonly state: TraceState;
}

export type Trace = readonly TraceStep[];

export interface TraceDifference {
  /** The index of the step. */
  readonly step: number;
  /** The actions up to that step, and what differs after it. */
  readonly report: string;
}

export function firstDifference(upstream: Trace, kubun: Trace): TraceDifference | undefined {
  const end: TraceStep = { action: "(end)", state: {} };
  for (let step = 0; step < Math.max(upstream.length, kubun.length); step++) {
    const found = [...differences(upstream[step] ?? end, kubun[step] ?? end)];
    if (found.length === 0) continue;
    const actions = upstream.slice(0, step + 1).map(({ action }, index) => `  ${index + 1}. ${action}`);
    return { step, report: [...actions, ...found.map((line) => `    ! ${line}`)].join("\n") };
  }
  return undefined;
}

function* differences(upstream: TraceStep, kubun: TraceStep): Generator<string> {
  if (upstream.action !== kubun.action) yield `kubun: ${kubun.action}`;
  for (const name of Object.keys({ ...upstream.state, ...kubun.state })) {
    const theirs = upstream.state[name];
    const ours = kubun.state[name];
    if (!theirs || !ours) {
      yield `${name}: only ${theirs ? "upstream" : "kubun"}`;
      continue;
    }
    for (const path of changedPaths(theirs, ours)) {
      if (!isIgnored(name, path)) yield `${name} ${path}: upstream ${theirs[path] ?? "-"}, kubun ${ours[path] ?? "-"}`;
    }
  }
}

const changedPaths = (a: FieldsByPath, b: FieldsByPath): string[] =>
  Object.keys({ ...a, ...b }).filter((path) => a[path] !== b[path]);

/** Writes each action, followed by an indented line for each object that it changed. A removed field has no value. */
export function formatTrace(trace: Trace, version: string): string {
  const lines = [`# ${version}`];
  let previous: TraceState = {};
  for (const { action, state } of trace) {
    lines.push(action);
    for (const name of Object.keys(previous)) if (!state[name]) lines.push(`  ${name} | deleted`);
    for (const [name, fields] of Object.entries(state)) {
      const changes = changedPaths(previous[name] ?? {}, fields).map((path) => `${path}=${fields[path] ?? ""}`);
      if (changes.length > 0 || !previous[name]) lines.push(`  ${[name, ...changes].join(" | ")}`);
    }
    previous = state;
  }
  return `${lines.join("\n")}\n`;
}

export function parseTrace(text: string): Trace {
  const trace: TraceStep[] = [];
  for (const block of text
    .trimEnd()
    .split(/\n(?! )/)
    .slice(1)) {
    const [action = "", ...lines] = block.split("\n  ");
    const state = { ...trace.at(-1)?.state };
    for (const line of lines) {
      const [name = "", ...changes] = line.split(" | ");
      if (changes[0] === "deleted") delete state[name];
      else state[name] = withChanges(state[name], changes);
    }
    trace.push({ action, state });
  }
  return trace;
}

function withChanges(previous: FieldsByPath | undefined, changes: readonly string[]): FieldsByPath {
  const fields = { ...previous };
  for (const change of changes) {
    const [path = "", value] = change.split(/=(.*)/);
    if (value) fields[path] = value;
    else delete fields[path];
  }
  return fields;
}
