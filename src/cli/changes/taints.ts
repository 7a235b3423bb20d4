/** The changes that `taint` makes. Messages are kubectl's. */
import type { Draft } from "#api/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { UsageError } from "../errors.ts";
import type { ObjectPatchPlan } from "./change-objects.ts";

export interface TaintChanges {
  readonly added: readonly Taint[];
  /** An entry without an effect removes all taints with its key. */
  readonly removed: readonly Partial<Taint>[];
}

const effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"] as const;

/** Splits `nodes n1 gpu=yes:NoSchedule old-` into the node arguments and the changes. */
export function parseTaints(words: readonly string[]): TaintChanges & { readonly targets: readonly string[] } {
  const first = words.findIndex((word) => /[=:]|-$/.test(word));
  if (first < 0) throw new UsageError("specify a taint, as in: agent taint node n1 gpu=yes:NoSchedule");
  const added: Taint[] = [];
  const removed: Partial<Taint>[] = [];
  for (const word of words.slice(first)) {
    const isRemoval = word.endsWith("-");
    const [, key, value, named] = /^([^=:]+)(?:=([^=:]*))?(?::(\w+))?$/.exec(word.replace(/-$/, "")) ?? [];
    const effect = effects.find((each) => each === named);
    if (key === undefined || effect !== named || (effect === undefined && !isRemoval)) {
      throw new UsageError(`invalid taint spec: ${word}; write KEY[=VALUE]:EFFECT with one of ${effects.join(", ")}`);
    }
    if (isRemoval) removed.push({ key, effect });
    else added.push({ key, ...(value && { value }), effect: effect! });
  }
  return { targets: words.slice(0, first), added, removed };
}

export function changeTaints(node: Draft<Node>, { added, removed }: TaintChanges, overwrite = false): ObjectPatchPlan {
  const present = node.spec?.taints ?? [];
  const matches = (taint: Taint, { key, effect = taint.effect }: Partial<Taint>) =>
    taint.key === key && taint.effect === effect;
  const replaced = added.filter((each) => present.some((taint) => matches(taint, each)));
  if (replaced.length > 0 && !overwrite) {
    const keys = replaced.map(({ key }) => key).join(",");
    throw new UsageError(
      `node ${node.metadata.name} already has ${keys} taint(s) with same effect(s) and --overwrite is false`,
    );
  }
  const missing = removed.find((each) => !present.some((taint) => matches(taint, each)));
  if (missing) throw new UsageError(`taint "${missing.key}${missing.effect ? `:${missing.effect}` : ""}" not found`);
  const kept = present.filter((taint) => ![...added, ...removed].some((each) => matches(taint, each)));
  const isMixed = overwrite || (added.length > 0 && removed.length > 0);
  const outcome = isMixed ? "modified" : added.length > 0 ? "tainted" : "untainted";
  return { patch: { spec: { taints: [...added, ...kept] } }, needsSameVersion: true, outcome };
}
