/**
 * VolumeRewindAuthors: alerts report a claim's rewinds as facts, so only those who may switch volumes can add one. Other
 * users' additions are dropped instead of refused, because they come with any copied or re-applied manifest.
 */
import { localVolumeAnnotations } from "#api/index.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const key = localVolumeAnnotations.rewinds;
const claims = { group: "", resource: "persistentvolumeclaims" };
const switchVolumes = {
  type: "resource",
  verb: "patch",
  group: "",
  resource: "persistentvolumes",
  namespace: "",
  name: "",
} as const;

export const volumeRewindAuthors = (context: PluginContext): AdmissionPlugin => ({
  name: "VolumeRewindAuthors",
  isRequired: true,
  operations: ["CREATE", "UPDATE"],
  matches: (request) => forResource(claims)(request) || forResource(claims, "status")(request),
  async admit({ object, old, user }) {
    const { annotations } = object!.metadata;
    const lines = annotations?.[key]?.split("\n") ?? [];
    const known = new Set(old?.metadata.annotations?.[key]?.split("\n"));
    const kept = lines.filter((line) => known.has(line));
    if (kept.length === lines.length || (await context.allows(user, switchVolumes))) return;
    if (kept.length > 0) annotations![key] = kept.join("\n");
    else delete annotations![key];
  },
});
