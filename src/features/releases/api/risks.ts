/** Finds the effects of a deployment that the user must confirm. Pure. */
import { type KubeObject, podTemplateOf } from "#api/index.ts";
import { cloneJson, equalJson } from "#lib/base/index.ts";
import { diffManifests } from "./diff.ts";
import { findObject } from "./manifests.ts";
import { persistentMountsOf } from "./persistent-mounts.ts";

export interface Risk {
  /**
   * | type | `name` | `items` | meaning |
   * | --- | --- | --- | --- |
   * | `writer` | volume | workloads | existing data gains a concurrent writer |
   * | `detach` | workload | path, volume | the workload stops using its data |
   * | `replace` | workload | path, old and new volume | the path leads to other data |
   * | `move` | workload | old and new path | the new image keeps its data in another volume, which is empty |
   * | `split` | volume | projects | these projects may have a volume of that name, which is not shared |
   * | `blank` | workload | variables or files | a value loses all or part of its text |
   * | `route` | host and path | protections | the route loses these protections |
   * | `close` | Service or workload | ports | the host's firewall begins to apply, and other nodes stop answering |
   * | `open` | Service or workload | ports | a rollback lets the ports pass the host's firewall |
   * | `host` | Ingress | hosts | a release or a stored variable of another user may have chosen these hosts |
   * | `author` | user | settings | an administrator's release would carry what this user has chosen |
   * | `secret` | workload or Secret | variables | a rollback reverts a value that may have been revoked |
   * | `image` | workload | paths | a rollback opens data that newer code may have migrated |
   */
  readonly type:
    | "writer"
    | "detach"
    | "replace"
    | "move"
    | "split"
    | "blank"
    | "route"
    | "close"
    | "open"
    | "host"
    | "author"
    | "secret"
    | "image";
  readonly name: string;
  readonly items: readonly string[];
}

/** The risks that the user has confirmed. */
export type AcceptedRisks = readonly Risk[] | "all";

export const unacceptedRisksOf = (risks: readonly Risk[], accepted: AcceptedRisks): readonly Risk[] =>
  accepted === "all" ? [] : risks.filter((risk) => !accepted.some((each) => covers(each, risk)));

/** A release that a new leader resumes has fewer settings left to take over. */
function covers(accepted: Risk, risk: Risk): boolean {
  if (accepted.type !== risk.type || accepted.name !== risk.name) return false;
  return risk.type === "author"
    ? new Set(risk.items).isSubsetOf(new Set(accepted.items))
    : equalJson(accepted.items, risk.items);
}

export function describeRisk({ type, name, items }: Risk): string {
  const [path, from, to] = items;
  const list = items.join(", ");
  return {
    writer: `${name} gains a concurrent writer (${list}); a database corrupts files that it has to share`,
    detach: `${name} no longer mounts ${from} at ${path}; that data is kept, but nothing copies it`,
    replace: `${name}: the data at ${path} would change from ${from} to ${to}; the old data is kept, but not copied`,
    move: `${name}: the new image keeps its data in ${from}, no longer in ${path}, and would start without it; follow the image's upgrade steps`,
    split: `the volume ${name} starts empty, although the project ${list} may have one of that name; to share files, use a bind mount or NFS`,
    blank: `${name}: ${list} would become empty, or lose the value of a variable; is an env file missing?`,
    route: `${name} is served without its ${list}`,
    close: `${name}: port ${list} will follow the firewall of its node, and answer only where it runs unless x-kubun.all_nodes is set`,
    open: `${name}: port ${list} will be open to everyone who reaches a node, whatever its firewall says`,
    host: `the Ingress ${name} is applied for ${list} with your permissions; other users of the namespace can make its releases and store its variables`,
    author: `${list} would come from ${name}, and not from you; check what you are deploying`,
    secret: `${name} reverts ${list}; an old password or key may no longer be valid`,
    image: `${name} opens its data in ${list} with another image, which may not be able to read it`,
  }[type];
}

/** Returns the risks that only a rollback has. `live` is undefined if it is unknown what ran last. */
export function rollbackRisksOf(
  live: readonly KubeObject[] | undefined,
  target: readonly KubeObject[],
): readonly Risk[] {
  return diffManifests(live ?? worstCaseBaselineOf(target), target).flatMap(({ kind, name, action, fields }) => {
    if (action === "delete") return [];
    const mounts = persistentMountsOf(findObject(target, { kind, metadata: { name } })!);
    const written = mounts.flatMap(({ readOnly, mountPath }) => (readOnly ? [] : mountPath));
    const secrets = fields.flatMap(({ path }) => /^(?:env|secretFiles|data)\.(.*)/s.exec(path)?.[1] ?? []);
    const risks: Risk[] = [
      { type: "secret", name, items: secrets },
      { type: "image", name, items: fields.some(({ path }) => path === "image") ? written : [] },
    ];
    return risks.filter(({ items }) => items.length > 0);
  });
}

/** Every image, variable and file of `target` differs from the result. */
function worstCaseBaselineOf(target: readonly KubeObject[]): readonly KubeObject[] {
  const baseline = cloneJson(target);
  for (const template of baseline.flatMap((each) => podTemplateOf(each) ?? []))
    template.spec = { containers: [{ name: "" }] };
  return baseline;
}
