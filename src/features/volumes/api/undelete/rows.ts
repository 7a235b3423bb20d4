import type { FormerClaim } from "../former-claims.ts";
import type { Deletions } from "./deletions.ts";

/** A row in `agent undelete` and on the dashboard. */
export interface DeletionRow {
  readonly kind: "Namespace" | "PersistentVolumeClaim";
  readonly namespace: string;
  readonly name: string;
  readonly id: string;
  readonly deletionTime: string;
  /** Absent for a retained volume, which never expires, and for one that awaits its standby. */
  readonly expirationTime: string | undefined;
  readonly state: FormerClaim["files"] | "NotSaved";
}

export function deletionRowsOf({
  namespaces,
  claims,
}: Pick<Deletions, "namespaces" | "claims">): readonly DeletionRow[] {
  return [
    ...namespaces.map(({ metadata, spec: { namespace, expirationTime }, status }): DeletionRow => ({
      kind: "Namespace",
      namespace,
      name: namespace,
      id: metadata.name,
      deletionTime: metadata.creationTimestamp!,
      expirationTime,
      state: status?.parts ? "Kept" : "NotSaved",
    })),
    ...claims.map(({ claim: { metadata }, id, deletionTime, record, files }): DeletionRow => ({
      kind: "PersistentVolumeClaim",
      namespace: metadata.namespace ?? "",
      name: metadata.name,
      id,
      deletionTime,
      expirationTime: record?.spec.expirationTime,
      state: files,
    })),
  ];
}
