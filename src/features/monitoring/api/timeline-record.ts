/**
 * How the timeline is kept in the store, where no API request can write it
 * (docs/internals/diagnostics.md#the-timeline).
 */
import * as v from "valibot";
import { decodeVersionedJson, type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import type { TimelineEntry } from "./timeline.ts";

export const timelinePrefix = "/kubun/timeline/";

export interface TimelineRecord {
  /** A sequence number. The record's key ends in `entries/ID`. */
  readonly id: number;
  /** The same for all entries about one thing, such as the occurrences of one problem. */
  readonly subject: string;
  /** Absent for the cluster's own entries. */
  readonly namespaceUid?: string | undefined;
  /** True for a problem that a viewer of its namespace could not have derived. */
  readonly isRestricted?: boolean | undefined;
  readonly entry: TimelineEntry;
}

const recordSchema = v.object({ id: v.number(), subject: v.string(), entry: opaqueObject<TimelineEntry>() });

export const decodeTimelineRecord = (key: string, value: Uint8Array): TimelineRecord =>
  decodeVersionedJson("clusterRecord", recordSchema, value, key);

/** Returns Infinity for an ongoing problem. */
export const entryEndMs = ({ type, time, endTime }: TimelineEntry): number =>
  type === "problem" && endTime === undefined ? Infinity : Date.parse(endTime ?? time);

/** What a node last reported. The record's key ends in `nodes/UID`. */
export type NodeRecord = Infer<typeof nodeSchema>;

const nodeSchema = v.object({
  name: v.optional(v.string()),
  bootId: v.string(),
  kubeletVersion: v.string(),
  /** A removed node is remembered, so that a search can say that its logs are missing. */
  removedMs: v.optional(v.number()),
});

export const decodeNodeRecord = (key: string, value: Uint8Array): NodeRecord =>
  decodeVersionedJson("clusterRecord", nodeSchema, value, key);
