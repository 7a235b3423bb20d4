/** Computes a FlowSchema's Dangling condition. */
import { formatTime } from "#api/index.ts";
import type { FlowSchema, FlowSchemaStatus } from "#api/types/flowcontrol.v1.ts";

/** Returns undefined if the status is up to date. */
export function planFlowSchemaStatus(
  schema: FlowSchema,
  hasLevel: boolean,
  nowMs: number,
): FlowSchemaStatus | undefined {
  const level = JSON.stringify(schema.spec?.priorityLevelConfiguration.name ?? "");
  const about = `This FlowSchema references the PriorityLevelConfiguration object named ${level}`;
  const wanted = hasLevel
    ? { status: "False", reason: "Found", message: `${about} and it exists` }
    : { status: "True", reason: "NotFound", message: `${about} but there is no such object` };
  const conditions = schema.status?.conditions ?? [];
  const present = conditions.find(({ type }) => type === "Dangling");
  if (present?.status === wanted.status && present.message === wanted.message) return undefined;
  const isSame = present?.status === wanted.status && present.lastTransitionTime !== undefined;
  const lastTransitionTime = isSame ? present.lastTransitionTime! : formatTime(nowMs);
  const others = conditions.filter(({ type }) => type !== "Dangling");
  return { ...schema.status, conditions: [...others, { type: "Dangling", ...wanted, lastTransitionTime }] };
}
