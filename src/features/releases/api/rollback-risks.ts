/** Finds the effects of a rollback that the user must confirm. Pure. */
import type { KubeObject } from "#api/index.ts";
import { workloadTemplateOf } from "./manifests.ts";
import type { ReleaseChange } from "./release.ts";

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
      writableMountsOf(manifests.find((each) => each.kind === kind && each.metadata.name === name));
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

/** Maps the path of each writable, persistent mount to a description of where its data is. */
function writableMountsOf(workload: KubeObject | undefined): ReadonlyMap<string, string> {
  const { containers = [], volumes = [], affinity } = (workload && workloadTemplateOf(workload))?.spec ?? {};
  const nodes = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const node = nodes?.[0]?.matchFields?.[0]?.values?.join();
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts.filter(({ readOnly }) => !readOnly));
  return new Map(
    mounts.flatMap(({ name, mountPath, subPath = "" }) => {
      const { persistentVolumeClaim, hostPath, nfs } = volumes.find((each) => each.name === name) ?? {};
      const data =
        persistentVolumeClaim?.claimName ??
        (hostPath && `${node}:${hostPath.path}`) ??
        (nfs && `${nfs.server}:${nfs.path}`);
      return data === undefined ? [] : [[mountPath, `${data}/${subPath}`]];
    }),
  );
}
