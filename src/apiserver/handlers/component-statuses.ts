/** ComponentStatuses: the health of the control plane components, under upstream's names. */
import { notFound, parseLabelSelector, selectorMatches } from "#api/index.ts";
import type { ComponentStatus } from "#api/types/core.v1.ts";
import { type HealthCheck, healthCheckFailure, storeHealthCheck } from "../discovery/health.ts";
import { resourceName } from "../registry/keys.ts";
import type { ResourceRequest } from "./request.ts";
import { derivedListResponse, derivedResponse } from "./response/responses.ts";

export async function readComponentStatuses({ parts, context, definition, info }: ResourceRequest): Promise<Response> {
  const checks = [...parts.components, { name: "etcd-0", check: storeHealthCheck(parts.storage) }];
  if (info.verb === "get") {
    const check = checks.find(({ name }) => name === info.name);
    if (check === undefined) throw notFound(resourceName(definition), info.name);
    return derivedResponse(context, definition, await statusOf(check));
  }
  const selector = parseLabelSelector(context.url.searchParams.get("labelSelector") ?? "");
  const selected = selectorMatches(selector, {}) ? checks : [];
  return derivedListResponse(context, definition, await Promise.all(selected.map(statusOf)), {});
}

async function statusOf(check: Pick<HealthCheck, "name" | "check">): Promise<ComponentStatus> {
  const error = await healthCheckFailure(check);
  const condition = error === undefined ? { status: "True", message: "ok" } : { status: "False", error };
  return {
    apiVersion: "v1",
    kind: "ComponentStatus",
    metadata: { name: check.name },
    conditions: [{ type: "Healthy", ...condition }],
  };
}
