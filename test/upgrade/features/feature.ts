import type { Era, Site } from "../site.ts";

/** What the current binary has opened. Each source contains everything that the sources before it contain. */
export const sources = ["snapshot", "backup", "data directory"] as const;
export type Source = (typeof sources)[number];

/** Something that users store in a cluster. `Recorded` must be JSON, because the fixtures keep it in a file. */
export interface Feature<Recorded = unknown> {
  readonly name: string;
  /** The first commit that has the feature. By default, all commits have it. */
  readonly since?: Era;
  /** The first of `sources` that contains the feature's data. */
  readonly storedIn: Source;
  /** The fixtures omit the feature, because its data is large or its pods keep running. */
  readonly isLarge?: boolean;
  /** Stores data with the old binary's commands, and returns what `check` needs to know about it. */
  create(site: Site): Promise<Recorded>;
  /** Reads the data with the current binary, and throws if it differs. */
  check(site: Site, recorded: Recorded, source: Source): Promise<void>;
  /** Continues to work with the data after a conversion. It may change what `check` expects. */
  use?(site: Site, recorded: Recorded): Promise<void>;
}

export const defineFeature = <Recorded>(feature: Feature<Recorded>): Feature => feature;

export const objectOf = (
  apiVersion: string,
  kind: string,
  name: string,
  fields: object = {},
  metadata: object = {},
) => ({
  apiVersion,
  kind,
  metadata: { name, ...metadata },
  ...fields,
});

export const claimOf = (name: string, spec: object = {}, metadata: object = {}) =>
  objectOf(
    "v1",
    "PersistentVolumeClaim",
    name,
    { spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "100Mi" } }, ...spec } },
    metadata,
  );
