import type { Plugin } from "./plugin.ts";

const zoneLabels = [
  "topology.kubernetes.io/zone",
  "topology.kubernetes.io/region",
  "failure-domain.beta.kubernetes.io/zone",
  "failure-domain.beta.kubernetes.io/region",
] as const;
/** Separates the zones in a multi-zone volume's label. */
const separator = "__";

/** Restricts volumes with zone or region labels to matching nodes. */
export const volumeZone: Plugin = {
  name: "VolumeZone",
  events: ["nodeAdded", "nodeLabels", "storage"],
  engine: { filter: "volumes" },
  filter: ({ claims }, { storage }) => {
    const locations = claims.flatMap((key) => {
      const labels = storage.volume(storage.claim(key)?.spec?.volumeName ?? "")?.metadata.labels ?? {};
      return zoneLabels.flatMap((label) => {
        return labels[label] === undefined ? [] : [{ label, values: labels[label].split(separator) }];
      });
    });
    if (locations.length === 0) return undefined;
    return ({ labels }) => {
      // Nodes without such labels fit.
      if (zoneLabels.every((label) => labels[label] === undefined)) return undefined;
      const isThere = locations.every(({ label, values }) => values.includes(labels[label] ?? ""));
      return isThere ? undefined : { reasons: ["node(s) had no available volume zone"], isResolvable: false };
    };
  },
};
