/** Problems as text: what is wrong, since when, and what to do. */
import { formatAge } from "#api/index.ts";
import { explainProblem, type Problem } from "#api/problems/index.ts";
import { asTyped, oneLine, paragraph, paragraphWithCommand } from "./text.ts";

/** Users choose the names of images, and a container can write 4 KiB into the message of its end. */
const shortened = (text: string): string => (text.length > 400 ? `${text.slice(0, 400)}…` : text);

const causesShownMax = 8;

export function formatProblem(problem: Problem, nowMs: number): string {
  const { severity, object, pods, since, detail, command } = problem;
  const { what, remedy } = explainProblem(problem);
  const title = [
    `${object.kind} ${object.namespace ? `${object.namespace}/` : ""}${object.name}`,
    ...(pods && object.kind !== "Pod" ? [pods.count === 1 ? "1 pod" : `${pods.count} pods`] : []),
    ...(since ? [`for ${formatAge(since, nowMs)}`] : []),
  ];
  return (
    `${severity.toUpperCase().padEnd(9)} ${oneLine(shortened(title.join(", ")))}\n` +
    paragraph("  What    ", shortened(what)) +
    (detail ? formatDetail(problem, detail) : "") +
    paragraph("  To do   ", remedy) +
    (command ? `  Next    ${oneLine(asTyped(command))}\n` : "")
  );
}

/** The message of a component has one cause in each line. */
function formatDetail({ code }: Problem, detail: string): string {
  const head = "  Why     ";
  if (code !== "ComponentUnhealthy" && code !== "NodeAgentImpaired") return paragraph(head, shortened(detail));
  const indent = " ".repeat(head.length);
  const causes = detail.slice(0, 2_000).split("\n", causesShownMax);
  return causes.map((cause, index) => paragraphWithCommand(index === 0 ? head : indent, cause)).join("");
}
