/** Formats problems as text: what is wrong, since when, and what to do. */
import { formatAge } from "#api/index.ts";
import {
  describeEffect,
  formatClockTime,
  type Problem,
  type ProblemCatalog,
  type RootCauseProblem,
  selectProblems,
} from "#api/problems/index.ts";
import { formatUserCommand, oneLine, wrapParagraph, paragraphWithCommand } from "#cli/output/index.ts";
import { shortLine } from "#lib/base/index.ts";

/** Truncates user-controlled text, such as image names and termination messages of up to 4 KiB. */
const shortened = (text: string): string => shortLine(text, 600);

const consequencesShownMax = 10;

export function formatProblem(catalog: ProblemCatalog, problem: RootCauseProblem, nowMs: number): string {
  const { severity, detail, command, consequences = [] } = problem;
  const { what, remedy } = catalog.explain(problem);
  const more = consequences.length - consequencesShownMax;
  const effect = describeEffect(problem, (time) => formatClockTime(time, nowMs));
  return (
    (effect ? wrapParagraph("", effect) : "") +
    `${severity.toUpperCase().padEnd(9)} ${titleOf(problem, nowMs)}\n` +
    wrapParagraph("  What    ", shortened(what)) +
    (detail ? wrapParagraph("  Why     ", shortened(detail)) : "") +
    paragraphWithCommand("  To do   ", remedy) +
    (command ? `  Next    ${oneLine(formatUserCommand(command))}\n` : "") +
    selectProblems(consequences, consequencesShownMax)
      .map((each) => formatConsequence(catalog, each, nowMs))
      .join("") +
    (more > 0 ? `  Effect  ${more} more problems: ${formatUserCommand("agent status -o yaml")}\n` : "")
  );
}

function formatConsequence(catalog: ProblemCatalog, problem: Problem, nowMs: number): string {
  const { detail, command } = problem;
  const { what, remedy } = catalog.explain(problem);
  const indent = " ".repeat(12);
  return (
    `  Effect  ${titleOf(problem, nowMs)}\n` +
    wrapParagraph(indent, shortened(what)) +
    (detail ? wrapParagraph(indent, shortened(detail)) : "") +
    paragraphWithCommand(indent, remedy) +
    (command ? `${indent}Next: ${oneLine(formatUserCommand(command))}\n` : "")
  );
}

function titleOf({ object, pods, since }: Problem, nowMs: number): string {
  const parts = [
    `${object.kind} ${object.namespace ? `${object.namespace}/` : ""}${object.name}`,
    ...(pods && object.kind !== "Pod" ? [pods.count === 1 ? "1 pod" : `${pods.count} pods`] : []),
    ...(since ? [`for ${formatAge(since, nowMs)}`] : []),
  ];
  return shortened(parts.join(", "));
}
