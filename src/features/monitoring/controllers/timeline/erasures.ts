/** Derives the timeline entries about the files of deleted claims. Pure. */
import { type DeletedClaim, erasureCauseOf, formatTime, keyOf, parseLocation } from "#api/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { TimelineEntry } from "../../api/timeline.ts";

type Erasure = Extract<TimelineEntry, { type: "erasure" }>;

export const freedFilesReason = "DeletedFilesFreed";

/** Shorter lives are those of ephemeral claims, and of all claims while retention is off. */
const retentionMsMin = 60_000;

/** Returns an entry for each node on which a DeletedClaim that has just gone still had files. */
export function erasuresOf(record: DeletedClaim, nowMs: number): readonly Erasure[] {
  const { metadata, spec, status } = record;
  if (Date.parse(spec.expirationTime) - Date.parse(metadata.creationTimestamp!) < retentionMsMin) return [];
  const reason = erasureCauseOf(record, nowMs);
  const left = spec.directories.filter((each) => !status?.freed?.some(({ directory }) => directory === each));
  const nodeNames = new Set(left.map((each) => parseLocation(each).nodeName));
  return Array.from(nodeNames, (nodeName) => erasureOf(record, nodeName, reason, formatTime(nowMs)));
}

/** A tenant can write an Event about a node, so it counts only for the deleted directories that it names. */
export function earlyErasuresOf(event: Event, records: Iterable<DeletedClaim>, nowMs: number): readonly Erasure[] {
  const { involvedObject, message = "", lastTimestamp } = event;
  const words = new Set(message.match(/[\w.-]*\w/g));
  const isNamed = (location: string) => {
    const { nodeName, directory } = parseLocation(location);
    return involvedObject.kind === "Node" && involvedObject.name === nodeName && words.has(directory);
  };
  const time = formatTime(Math.min(nowMs, Date.parse(lastTimestamp ?? "") || nowMs));
  return [...records]
    .filter(({ spec }) => spec.directories.some(isNamed))
    .map((record) => erasureOf(record, involvedObject.name!, "diskSpace", time));
}

const erasureOf = ({ spec }: DeletedClaim, name: string, reason: Erasure["reason"], time: string): Erasure => ({
  type: "erasure",
  time,
  object: { kind: "Node", name },
  claim: keyOf(spec.claim),
  reason,
});
