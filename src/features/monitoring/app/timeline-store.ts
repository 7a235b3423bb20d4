/** Keeps the timeline in the store, with one key for each entry and each node. */
import * as v from "valibot";
import { decodeVersionedJson } from "#lib/base/schema/index.ts";
import { type LeaderKey, type Op, type Storage, txnAsLeader } from "#store/mvcc/index.ts";
import { decodeNodeRecord, decodeTimelineRecord, timelinePrefix } from "../api/timeline-record.ts";
import type { TimelineState, TimelineStore } from "../controllers/timeline/recorder.ts";

const lastWriteKey = `${timelinePrefix}last-write`;
const lastWriteSchema = v.object({ node: v.string(), timeMs: v.number(), isFinal: v.boolean() });
/** An external etcd accepts 128 operations in a transaction. */
const batchSize = 100;

export function createTimelineStore(storage: Storage, leaderKey: LeaderKey): TimelineStore {
  let saved = new Map<string, object>();
  let hasWritten = false;
  const list = async (directory: string) =>
    (await storage.range({ key: `${timelinePrefix}${directory}/`, rangeEnd: `${timelinePrefix}${directory}0` })).kvs;
  return {
    async load() {
      const records = (await list("entries")).map(({ key, value }) => decodeTimelineRecord(key, value));
      const nodes = new Map(
        (await list("nodes")).map(({ key, value }) => [key.split("/").at(-1)!, decodeNodeRecord(key, value)]),
      );
      const [last] = (await storage.range({ key: lastWriteKey })).kvs;
      saved = valuesOf({ records, nodes });
      return {
        records,
        nodes,
        lastWrite: last && decodeVersionedJson("clusterRecord", lastWriteSchema, last.value, last.key),
      };
    },
    async save(state, write) {
      const values = valuesOf(state);
      const changed = [...new Set([...saved.keys(), ...values.keys()])].filter(
        (key) => saved.get(key) !== values.get(key),
      );
      if (changed.length === 0 && hasWritten && !write.isFinal) return;
      do {
        const keys = changed.splice(0, batchSize);
        const success = [...keys.map((key) => operationOf(key, values.get(key))), operationOf(lastWriteKey, write)];
        await txnAsLeader(storage, { compare: [], success, failure: [] }, leaderKey);
        for (const key of keys) {
          if (values.has(key)) saved.set(key, values.get(key)!);
          else saved.delete(key);
        }
      } while (changed.length > 0);
      hasWritten = true;
    },
  };
}

const valuesOf = ({ records, nodes }: TimelineState) =>
  new Map<string, object>([
    ...records.map((record) => [`${timelinePrefix}entries/${record.id}`, record] as const),
    ...Array.from(nodes, ([uid, node]) => [`${timelinePrefix}nodes/${uid}`, node] as const),
  ]);

const operationOf = (key: string, value: object | undefined): Op =>
  value ? { type: "put", key, value: new TextEncoder().encode(JSON.stringify(value)) } : { type: "delete", key };
