/** Derives a cluster's problems from its objects, in time linear in the number of objects. */
import { displayName, mapValues, shortLine } from "#lib/base/index.ts";
import { fnv1a32 } from "../meta/hash.ts";
import { parseTime } from "../meta/time.ts";
import type { ProblemDefinition } from "./definition.ts";
import {
  bySeverity,
  type ProblemReport,
  namespacedUidOf,
  eventLastSeen,
  type Problem,
  type ProblemRule,
  type RuleContext,
  involvedObjectIdOf,
} from "./problem.ts";
import type { CoreClusterState, LocalNodeState } from "./state.ts";
import { NamespaceIsolation } from "./isolation.ts";

export interface ProblemScanOptions {
  readonly nowMs: number;
  /** How long an object may be pending, starting or unready before it is reported. Defaults to 30 s. */
  readonly graceMs?: number;
  /** The only namespace whose objects were listed. Absent or empty means all. */
  readonly namespace?: string | undefined;
}

export interface RuleSet<State, Code extends string> {
  readonly definitions: Readonly<Record<Code, ProblemDefinition>>;
  /** Rules for causes come before rules for their effects. The result keeps this order within each severity. */
  readonly rules: readonly ProblemRule<State, Code>[];
  /** Reports that a rule has thrown. Its parameter `sources` names what was not checked. */
  readonly failureCode: NoInfer<Code>;
  /** Returns the problems with their `effect`. */
  readonly withEffects: (problems: readonly Problem<Code>[], state: State) => readonly Problem<Code>[];
}

const partLengthMax = 300;
const parameterLengthMax = 1_000;
/** More than a termination message. */
const detailLengthMax = 5_000;
/** For each rule. One object can have tens of thousands of faulty entries. */
const reportsPerNamespaceMax = 1_000;

/**
 * Runs all rules, and yields after each. Returns a flat list, critical problems first. Use `groupByRootCause` to group it.
 */
export function* runProblemRules<State extends CoreClusterState, Code extends string>(
  { definitions, rules, failureCode, withEffects }: RuleSet<State, Code>,
  state: State & LocalNodeState,
  observation: ProblemScanOptions,
): Generator<void, readonly Problem<Code>[]> {
  const context = contextOf(state, observation);
  const isolation = new NamespaceIsolation(state);
  const problemOf = (report: ProblemReport<Code>): Problem<Code> => {
    const { part, parameters = {}, ...finding } = withSafeTexts(report);
    const { kind, namespace = "", name } = finding.object;
    const id = [finding.code, kind, namespace, name, ...(part ? [part] : [])].join("/");
    return { id, ...finding, severity: finding.severity ?? definitions[finding.code].severity, parameters };
  };
  const problems = new Map<string, Problem<Code>>();
  for (const rule of rules) {
    const found = isolation.run((visible, isVisible) => {
      const hasNamespace = (name: string) => isVisible(name) && context.hasNamespace(name);
      const reports = Iterator.from(rule(visible, { ...context, hasNamespace }));
      const counts = new Map<string | undefined, number>();
      const fits = ({ object: { namespace } }: ProblemReport<Code>): boolean => {
        const count = (counts.get(namespace) ?? 0) + 1;
        counts.set(namespace, count);
        if (namespace === undefined || count <= reportsPerNamespaceMax) return true;
        isolation.failures.set(namespace, `it found more than ${reportsPerNamespaceMax} problems, and omits the rest`);
        return false;
      };
      return reports
        .filter((report) => isVisible(report.object.namespace) && fits(report))
        .map(problemOf)
        .toArray();
    });
    for (const problem of found?.sort(byAge) ?? []) problems.set(problem.id, problem);
    yield;
  }
  const sorted = [...problems.values()].sort(bySeverity);
  const explained = isolation.run((visible) => withEffects(sorted, visible)) ?? sorted;

  const failures = Array.from(isolation.failures, ([namespace, detail]) =>
    problemOf({
      code: failureCode,
      object: namespace ? { kind: "Namespace", name: namespace, namespace } : { kind: "Cluster", name: "objects" },
      parameters: { sources: namespace ?? "cluster" },
      detail: `a check could not be completed: ${detail}`,
    }),
  );
  return [...explained, ...failures];
}

/** Rules copy texts from tenants' objects. Whatever shows `detail` must quote or indent it, because it keeps its lines. */
function withSafeTexts<Code extends string>(report: ProblemReport<Code>): ProblemReport<Code> {
  const { object, part, detail, parameters } = report;
  return {
    ...report,
    object: object.namespace === undefined ? object : { ...object, name: displayName(object.name) },
    part: part && part.length > partLengthMax ? fnv1a32(part).toString(16) : part,
    ...(detail && { detail: detail.slice(0, detailLengthMax) }),
    // In a remedy, ", run: " introduces a command to copy.
    parameters: mapValues(parameters, (value) =>
      typeof value === "string" ? shortLine(value, parameterLengthMax).replaceAll(", run:", ", run") : value,
    ),
  };
}

function byAge(a: Problem, b: Problem): number {
  return (parseTime(a.since) ?? 0) - (parseTime(b.since) ?? 0) || (a.id < b.id ? -1 : 1);
}

function contextOf(
  { events = [] }: CoreClusterState,
  { nowMs, graceMs = 30_000, namespace }: ProblemScanOptions,
): RuleContext {
  const ageMs = (time: string | undefined) => Math.max(0, nowMs - (parseTime(time) ?? nowMs));
  const allWarnings = events.filter(({ type }) => type === "Warning");
  const warnings = Map.groupBy(allWarnings, involvedObjectIdOf);
  /** Rules ask about every pod, and nearly none has a warning. */
  const warnedUids = new Set(allWarnings.map(({ involvedObject }) => involvedObject?.uid));
  // If two Events have the same timestamp, the later one in the list counts as newer.
  for (const each of warnings.values())
    each.sort((a, b) => ageMs(eventLastSeen(b)) - ageMs(eventLastSeen(a))).reverse();
  const warningsOf: RuleContext["warningsOf"] = (metadata) =>
    (warnedUids.has(metadata.uid) && warnings.get(namespacedUidOf(metadata))) || [];
  return {
    nowMs,
    hasNamespace: (name) => !namespace || name === namespace,
    ageMs,
    isOverdue: (time) => ageMs(time) >= graceMs,
    warningsOf,
    warningOf: (of, reasons) => warningsOf(of).find(({ reason = "" }) => reasons.includes(reason)),
  };
}
