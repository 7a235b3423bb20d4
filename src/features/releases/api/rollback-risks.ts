/** Finds the effects of a rollback that the user must confirm. Pure. */
import { type KubeObject, podTemplateOf } from "#api/index.ts";
import { cloneJson } from "#lib/base/index.ts";
import type { ReleaseChange } from "./release.ts";
import { persistentMountsOf } from "./persistent-mounts.ts";

export interface RollbackRisk {
  /**
   * - `secret`: a value from a Secret is reverted, and the old one may have been revoked.
   * - `image`: other code opens data that the current code may have migrated.
   * - `volume`: a mount leads to other data, or to none.
   */
  readonly type: "secret" | "image" | "volume";
  /** The workload or Secret. */
  readonly name: string;
  /** The variables or mount paths concerned. */
  readonly items: readonly string[];
}

/** @param changes the diff from `live` to `target` */
export function rollbackRisksOf(
  changes: readonly ReleaseChange[],
  live: readonly KubeObject[],
  target: readonly KubeObject[],
): readonly RollbackRisk[] {
  return changes.flatMap(({ kind, name, action, fields }) => {
    if (action === "delete" && kind !== "Secret") return [];
    const mountsIn = (manifests: readonly KubeObject[]) =>
      new Map(
        manifests
          .filter((each) => each.kind === kind && each.metadata.name === name)
          .flatMap(persistentMountsOf)
          .filter(({ readOnly }) => !readOnly)
          .map(({ mountPath, location }) => [mountPath, location]),
      );
    const mounts = mountsIn(target);
    const secrets = fields.flatMap(({ path }) => /^(?:env|secretFiles|data)\.(.*)/s.exec(path)?.[1] ?? []);
    const risks: RollbackRisk[] = [
      { type: "secret", name, items: action === "delete" ? [name] : secrets },
      { type: "image", name, items: fields.some(({ path }) => path === "image") ? [...mounts.keys()] : [] },
      {
        type: "volume",
        name,
        items: [...mountsIn(live)].flatMap(([path, data]) => (mounts.get(path) === data ? [] : path)),
      },
    ];
    return risks.filter(({ items }) => items.length > 0);
  });
}

/** Stands in for unknown live manifests. Every image, variable and file of `target` differs from the result. */
export function worstCaseBaselineOf(target: readonly KubeObject[]): readonly KubeObject[] {
  const baseline = cloneJson(target);
  for (const template of baseline.flatMap((each) => podTemplateOf(each) ?? []))
    template.spec = { containers: [{ name: "" }] };
  return baseline;
}
