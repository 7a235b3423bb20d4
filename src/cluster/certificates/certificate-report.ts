/**
 * Validates a worker's certificate report. A compromised worker may send anything, and all nodes depend on the reports.
 */
import * as v from "valibot";
import { type NodeCertificates, nodeCertificatesSchema } from "#store/cluster/index.ts";

const problemLengthMax = 1_000;

/** Returns undefined if the report is malformed. Unknown fields are dropped. */
export function parseCertificateReport(node: string, report: object): NodeCertificates | undefined {
  const { success, output } = v.safeParse(nodeCertificatesSchema, { ...report, node }, { abortEarly: true });
  if (!success) return undefined;
  if (output.problem === undefined) return output;
  return { ...output, problem: output.problem.slice(0, problemLengthMax).replaceAll(/\p{Cc}+/gu, " ") };
}
