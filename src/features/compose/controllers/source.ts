/** Checks the shape and size of a project in an order. The API server validates its objects. */
import * as v from "valibot";
import { listOf, parseOrder, releaseSourceEntries, shortText } from "#features/releases/controllers/index.ts";
import type { ProjectSource } from "../api/run/declare.ts";

const names = listOf(shortText);
const object = v.looseObject({ kind: shortText, metadata: v.looseObject({ name: shortText }) });
const recordOf = <T extends v.GenericSchema>(item: T, entriesMax = 500) =>
  v.pipe(v.record(v.string(), item), v.maxEntries(entriesMax));
const service = v.looseObject({
  workload: object,
  objects: listOf(object),
  externals: listOf(v.looseObject({ kind: shortText, name: shortText })),
  savedPaths: names,
});

const sourceSchema = v.pipe(
  v.looseObject({
    project: v.looseObject({
      name: shortText,
      volumes: v.optional(recordOf(v.looseObject({ name: shortText }))),
      services: recordOf(v.looseObject({ depends_on: v.optional(recordOf(v.unknown())) })),
    }),
    services: listOf(v.tuple([shortText, service])),
    shared: listOf(object),
    disabled: names,
    sourcePaths: names,
    historyLimit: v.optional(v.number()),
    inputs: recordOf(shortText, 2000),
    blanks: v.optional(v.object({ texts: listOf(v.string(), 2000), names: listOf(shortText, 2000) })),
    options: v.looseObject({
      services: names,
      prepared: v.optional(names),
      recreated: v.optional(names),
      unchanged: v.optional(names),
      attachments: v.optional(listOf(object, 1)),
      source: v.optional(v.object(releaseSourceEntries)),
    }),
  }),
  v.check(({ services, options }) => {
    const chosen = [...options.services, ...(options.prepared ?? [])];
    const parts = services.flatMap(([, each]) => [each.objects, each.externals, each.savedPaths]);
    const isKnown = new Set(chosen).intersection(new Set(services.map(([name]) => name))).size === chosen.length;
    return isKnown && parts.reduce((sum, { length }) => sum + length, 0) <= 5000;
  }),
);

export const parseProjectSource = (source: unknown): ProjectSource =>
  parseOrder(sourceSchema, source) as unknown as ProjectSource;
