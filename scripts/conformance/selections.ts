/** Which specs a run has. */
import { readFileSync } from "node:fs";
import { parseJunit } from "./report.ts";

export interface Selection {
  /** Regular expressions. A spec runs if one of `focus` matches its text, and none of `skip`. */
  readonly focus: readonly string[];
  readonly skip: readonly string[];
  /** Queries of ginkgo's `--label-filter`, all of which a spec must match too. */
  readonly labels: readonly string[];
}

/** The options of the command line that select specs. */
export interface SelectionOptions {
  readonly focus?: string;
  readonly skip?: string;
  readonly labels?: string;
  readonly quick?: boolean;
  readonly beyond?: boolean;
  /** A JUnit file. */
  readonly failed?: string;
}

const conformance: Selection = { focus: ["\\[Conformance\\]"], skip: [], labels: [] };

/** Conformance without the specs that wait for minutes, and without those that repeat others with small changes. */
const quick: Selection = {
  focus: [],
  labels: ["Conformance && !Slow && (!Serial || sig-scheduling)"],
  skip: [
    "Probing container (should \\*not\\*|should have monotonically|with readiness probe that fails)",
    "500 podspec updates",
    "CronJob should (schedule|replace)",
    "StatefulSet .* should perform",
    "SchedulerPreemption|SchedulerPredicates .* hostPort",
    "CustomResourceDefinition Watch",
    "CustomResourcePublishOpenAPI .* (multiple CRDs|preserving)",
    "switch session affinity",
    "Projected (configMap|downwardAPI|secret)",
    "EmptyDir volumes should support \\(root",
  ],
};

/** The specs outside of conformance that need no optional feature and no cloud, and that run beside each other. */
const beyond: Selection = {
  focus: [],
  labels: ["!Conformance && Feature: isEmpty && !Serial && !Slow && !Disruptive && !Flaky && !Alpha"],
  skip: ["\\[Driver:"],
};

/** Throws if the file of `failed` cannot be read or has no failure. */
export function selectSpecs(options: SelectionOptions): Selection {
  const base = baseOf(options);
  return {
    focus: options.focus === undefined ? base.focus : [options.focus],
    skip: options.skip === undefined ? base.skip : [...base.skip, options.skip],
    labels: options.labels === undefined ? base.labels : [...base.labels, options.labels],
  };
}

function baseOf(options: SelectionOptions): Selection {
  if (options.failed === undefined) return options.quick ? quick : options.beyond ? beyond : conformance;
  const failed = parseJunit(readFileSync(options.failed, "utf8")).filter(({ hasPassed }) => !hasPassed);
  if (failed.length === 0) throw new Error(`no spec has failed in ${options.failed}`);
  return { focus: failed.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")), skip: [], labels: [] };
}
