import { ApiError } from "#api/index.ts";
import type { Message } from "#lab/library/public.ts";
import { limits } from "../scenario.ts";

/** Refuses further pods when a tab has enough, as a quota would. The refusal appears in the Events of the workload. */
export function podLimit(): (message: Message) => void {
  const pods = new Set<string>();
  return ({ verb, resource, namespace, name }) => {
    if (resource !== "pods") return;
    if (verb === "put") pods.add(`${namespace}/${name}`);
    if (verb === "remove") pods.delete(`${namespace}/${name}`);
    if (verb !== "create" || pods.size < limits.pods) return;
    const message = `the playground has room for ${limits.pods} pods; delete some, or use a real cluster`;
    throw new ApiError({ metadata: {}, status: "Failure", code: 403, reason: "Forbidden", message });
  };
}
