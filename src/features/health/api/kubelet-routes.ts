import * as v from "valibot";
import { defineKubeletRoute } from "#api/kubelet/index.ts";
import { dictionary } from "#lib/base/schema/index.ts";

const checkResultSchema = v.object({
  check: v.string(),
  status: v.picklist(["ok", "warning", "failed", "skipped"]),
  code: v.exactOptional(v.string()),
  message: v.string(),
  remedy: v.exactOptional(v.string()),
});

/** Runs a node's checks, given the servers' replication ports by name. Both times come from the node's clock. */
export const nodeCheckRoute = defineKubeletRoute({
  method: "GET",
  path: "/check",
  access: "proxy",
  input: dictionary(v.string()),
  output: v.object({ startedMs: v.number(), endedMs: v.number(), findings: v.array(checkResultSchema) }),
  timeoutMs: 15_000,
});
