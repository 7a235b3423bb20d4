import * as v from "valibot";
import { dictionary } from "#lib/base/schema/index.ts";
import type { LocalStorageKind } from "../kinds/storage/local-volumes.ts";
import { completion, defineKubeletRoute, queryNumber } from "./route.ts";

/** Each point has a time in milliseconds, CPU cores and memory bytes. */
const usageSeries = v.array(v.tuple([v.number(), v.number(), v.number()]));

const labelField = (lengthMax: number) => v.optional(v.pipe(v.string(), v.maxLength(lengthMax)));

export const kubeletRoutes = {
  /** Sends a worker the servers of a restored cluster, as JSON. `taken` means that it keeps its current servers. */
  offerServers: defineKubeletRoute({
    method: "PUT",
    path: "/servers",
    access: "proxy",
    input: v.object({ list: v.string() }),
    output: v.picklist(["accepted", "taken"]),
    timeoutMs: 15_000,
  }),
  /** Only a notification. The list comes from the API server, so the caller cannot choose what is revoked. */
  fetchRevocations: defineKubeletRoute({
    method: "PUT",
    path: "/revocations",
    access: "proxy",
    input: v.object({}),
    output: v.object({}),
    timeoutMs: 2_000,
  }),
  /** Implements `agent volume accept`, and returns the lines to print. */
  acceptPath: defineKubeletRoute({
    method: "PUT",
    path: "/acceptedPaths",
    access: "proxy",
    input: v.object({ path: v.pipe(v.string(), v.startsWith("/", "must be absolute")) }),
    output: v.array(v.string()),
    timeoutMs: 60_000,
  }),
  usageHistory: defineKubeletRoute({
    method: "GET",
    path: "/stats/history",
    access: "stats",
    input: v.object({ since: v.optional(queryNumber) }),
    output: v.object({ node: usageSeries, pods: dictionary(usageSeries) }),
    timeoutMs: 30_000,
  }),
  /** Makes one pass of a transfer from `directory` on another node. */
  receiveVolume: defineKubeletRoute({
    method: "PUT",
    path: "/localVolumes/:name/transfer",
    access: "proxy",
    input: v.object({
      name: v.string(),
      node: v.string(),
      address: v.string(),
      port: queryNumber,
      directory: v.string(),
      sizeBytes: queryNumber,
      pass: v.union([v.literal("last"), queryNumber]),
    }),
    output: completion,
    timeoutMs: 60_000,
  }),
  /** Allows `node` to fetch the directory for one minute, and reports whether a pod is still using it. */
  allowVolumeReader: defineKubeletRoute({
    method: "PUT",
    path: "/localVolumes/:name/reader",
    access: "proxy",
    input: v.object({ name: v.string(), node: v.string() }),
    output: v.object({ isInUse: v.boolean() }),
    timeoutMs: 60_000,
  }),
  /** Creates the directory as a copy of `handle`, on the same node. */
  copyDirectory: (kind: LocalStorageKind) =>
    defineKubeletRoute({
      method: "PUT",
      path: `/${kind}/:name`,
      access: "proxy",
      input: v.object({
        name: v.string(),
        kind: v.picklist(["localVolumes", "localSnapshots"]),
        handle: v.string(),
        sizeBytes: queryNumber,
        used: v.string(),
      }),
      output: completion,
      timeoutMs: 60_000,
    }),
  removeDirectory: (kind: LocalStorageKind) =>
    defineKubeletRoute({
      method: "DELETE",
      path: `/${kind}/:name`,
      access: "proxy",
      input: v.object({
        name: v.string(),
        ifNeverMounted: v.optional(v.literal("true")),
        ifDeleted: v.optional(v.literal("true")),
      }),
      output: completion,
      timeoutMs: 60 * 60_000,
    }),
  /** Changes the label of a volume's directory. An empty value removes its field. Fails if the directory is missing. */
  labelVolume: defineKubeletRoute({
    method: "PUT",
    path: "/localVolumes/:name/label",
    access: "proxy",
    input: v.object({
      name: v.string(),
      deletedAt: labelField(20),
      volumeUid: labelField(64),
      supersededAt: labelField(20),
      supersededBy: labelField(509),
    }),
    output: completion,
    timeoutMs: 60_000,
  }),
};

export type ServerListOfferResponse = v.InferOutput<typeof kubeletRoutes.offerServers.output>;
