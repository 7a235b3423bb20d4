/** Finds the dashboard's equivalent of the command that a problem suggests. */
import type { Node } from "#api/types/core.v1.ts";
import type { Patch } from "./changes.ts";
import type { PageRef } from "./routes.ts";

export type QuickFix =
  | { readonly type: "rollBack" }
  | { readonly type: "restoreVolume"; readonly namespace: string; readonly claim: string }
  | { readonly type: "outOfService"; readonly node: string; readonly isOut: boolean }
  /** The page that has the command's output or its button. */
  | { readonly type: "page"; readonly pageRef: PageRef };

const outOfServiceTaint = "node.kubernetes.io/out-of-service";

const pages: readonly (readonly [RegExp, PageRef])[] = [
  [/^agent member list/, { page: "members" }],
  [/^agent volume (list|include|exclude)/, { page: "feature", name: "volumes" }],
  [/^agent backup (list|verify)/, { page: "feature", name: "backups" }],
  [/^agent alert test/, { page: "feature", name: "alerts" }],
];

/** Returns undefined if the command needs a terminal. */
export function quickFixFor(command: string): QuickFix | undefined {
  if (/^agent .*\brollout undo deployment\//.test(command)) return { type: "rollBack" };
  const [, node, taint] = /^agent taint node (\S+) (\S+)$/.exec(command) ?? [];
  if (node && taint?.startsWith(outOfServiceTaint)) return { type: "outOfService", node, isOut: !taint.endsWith("-") };
  const [, claim, namespace = "default"] = /^agent volume restore ([\w.-]+)(?: -n (\S+))?$/.exec(command) ?? [];
  if (claim) return { type: "restoreVolume", namespace, claim };
  const pageRef = pages.find(([pattern]) => pattern.test(command))?.[1];
  return pageRef && { type: "page", pageRef };
}

/** The patch replaces all taints, so the server rejects it if the node has changed since it was read. */
export function outOfServicePatch({ metadata: { resourceVersion }, spec }: Node, isOut: boolean): Patch {
  const others = (spec?.taints ?? []).filter(({ key }) => key !== outOfServiceTaint);
  const taints = isOut ? [...others, { key: outOfServiceTaint, value: "nodeshutdown", effect: "NoExecute" }] : others;
  return { type: "merge", body: { metadata: { resourceVersion }, spec: { taints } } };
}
