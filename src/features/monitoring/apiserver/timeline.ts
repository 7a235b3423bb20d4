/** The `timeline` endpoint. The leader records what an administrator sees, so each caller gets a filtered view. */
import type { Problem } from "#api/problems/index.ts";
import { selectsObject, type Timeline, type TimelineEntry } from "../api/index.ts";
import { decodeTimelineRecord, entryEndMs, timelinePrefix, type TimelineRecord } from "../api/timeline-record.ts";
import { type MonitoringRequest, namespaceUidOf } from "./endpoint.ts";

/** A caller sees a namespace's entries of a type only if it may list the objects that they describe. */
const sources = [
  ["problem", "", "pods"],
  ["crash", "", "pods"],
  ["release", "", "configmaps"],
  ["rollout", "apps", "deployments"],
] as const;

export async function serveTimeline(request: MonitoringRequest): Promise<Response> {
  const { query, storage, isAllowed } = request;
  const { namespace = "", sinceMs = 0, untilMs = Infinity } = query;
  const uid = namespace && namespaceUidOf(request, namespace);
  const mayList = (group: string, resource: string, scope = "") =>
    isAllowed({ type: "resource", verb: "list", group, resource, namespace: scope, name: "" });
  // A receiver's status shows all of the cluster's problems too.
  const seesEverything = (await mayList("kubun.dev", "alertreceivers")) && (await mayList("", "nodes"));
  const types = new Set<string>();
  for (const [type, group, resource] of sources) if (await mayList(group, resource, namespace)) types.add(type);
  // The local replica answers even without a quorum.
  const { kvs } = await storage.range({
    key: `${timelinePrefix}entries/`,
    rangeEnd: `${timelinePrefix}entries0`,
    serializable: true,
  });
  const entries = kvs
    .map(({ key, value }) => decodeTimelineRecord(key, value))
    .filter(({ namespaceUid = uid }) => uid === "" || namespaceUid === uid)
    .filter(({ entry }) => entryEndMs(entry) >= sinceMs && Date.parse(entry.time) < untilMs)
    .filter(({ entry: { type, object } }) => type === "gap" || selectsObject(query, `${object.kind}/${object.name}`))
    .sort((a, b) => Date.parse(a.entry.time) - Date.parse(b.entry.time) || a.id - b.id)
    .flatMap((record) => (seesEverything ? record.entry : (tenantViewOf(record, types) ?? [])));
  return Response.json({ entries, isRestricted: !seesEverything } satisfies Timeline);
}

function tenantViewOf(
  { id, entry, namespaceUid, isRestricted }: TimelineRecord,
  types: ReadonlySet<string>,
): TimelineEntry | undefined {
  if (entry.type === "gap") return entry;
  if (namespaceUid === undefined || !types.has(entry.type)) return undefined;
  if (entry.type !== "problem") return entry;
  const { object, severity, effect } = entry.problem;
  const problem: Problem = isRestricted
    ? { id: `CauseHidden/${id}`, code: "CauseHidden", object, severity, parameters: {} }
    : entry.problem;
  return { ...entry, problem: { ...problem, node: undefined, effect: effect && { ...effect, node: undefined } } };
}
