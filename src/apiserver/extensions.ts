import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import type { AdmissionPlugin, PluginContext } from "./admission/plugin.ts";
import type { NodeReferences } from "./authz/node-references.ts";

/** Extensions that features add to every API server. */
export interface ApiServerExtensions {
  /** CRDs that the server creates at startup, unless it is a plain server. */
  readonly kinds: readonly Manifest<CustomResourceDefinition>[];
  /** These run after DefaultIngressClass, and before policies and webhooks. */
  readonly admissionPlugins: readonly ((context: PluginContext) => AdmissionPlugin)[];
  readonly nodeReferences: readonly NodeReferences[];
}
