/** Problems as text: what is wrong, since when, and what to do. */
import { formatAge } from "../../api/index.ts";
import { explainProblem, type Problem } from "../../api/problems/index.ts";
import { asTyped, oneLine, paragraph } from "./text.ts";

/** A container can write 4 KiB into the message of its end. */
const detailLengthMax = 400;

export function formatProblem(problem: Problem, nowMs: number): string {
  const { severity, object, pods, since, detail, command } = problem;
  const { what, remedy } = explainProblem(problem);
  const title = [
    `${object.kind} ${object.namespace ? `${object.namespace}/` : ""}${object.name}`,
    ...(pods && object.kind !== "Pod" ? [pods.count === 1 ? "1 pod" : `${pods.count} pods`] : []),
    ...(since ? [`for ${formatAge(since, nowMs)}`] : []),
  ];
  const shortened = detail && detail.length > detailLengthMax ? `${detail.slice(0, detailLengthMax)}…` : detail;
  return (
    `${severity.toUpperCase().padEnd(9)} ${oneLine(title.join(", "))}\n` +
    paragraph("  What    ", what) +
    (shortened ? paragraph("  Why     ", shortened) : "") +
    paragraph("  To do   ", remedy) +
    (command ? `  Next    ${oneLine(asTyped(command))}\n` : "")
  );
}
