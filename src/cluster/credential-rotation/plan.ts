/** Decides when a phase of a credential rotation is complete. Pure. */
import {
  type CaName,
  type CredentialRotation,
  type NodeRecord,
  limitReportedPods,
  type RotationReport,
} from "#store/cluster/index.ts";

export interface RotationInput {
  readonly rotation: CredentialRotation;
  readonly nodes: readonly NodeRecord[];
  readonly reports: ReadonlyMap<string, RotationReport>;
  /** The CAs that are being replaced, with the nodes that have not completed the current step. */
  readonly replacements: readonly { readonly authority: CaName; readonly waitingFor: readonly string[] }[];
  readonly nowMs: number;
}

export interface RotationPhasePlan {
  /** Undefined unless the leader can advance. The command ends the first phase and the last. */
  readonly next: CredentialRotation | undefined;
  readonly waitingFor: readonly string[];
  /** Nodes that two machines claim to be. The rotation stops until they are removed. */
  readonly contested: readonly string[];
}

/** How long pods have to use their new tokens. Kubelets need up to 30 s, and client-go rereads the file every minute. */
export const tokenOverlapMs = 100_000;

export function planRotationPhase({ rotation, nodes, reports, replacements, nowMs }: RotationInput): RotationPhasePlan {
  const namesOf = (matches: (node: NodeRecord, report: RotationReport | undefined) => boolean) =>
    nodes.filter((node) => matches(node, reports.get(node.name))).map(({ name }) => name);
  const contested = namesOf((_, report) => report?.isContested === true);
  const plan = (waitingFor: readonly string[], next?: Partial<CredentialRotation> | false): RotationPhasePlan => ({
    next:
      next && waitingFor.length + contested.length === 0 ? { ...rotation, ...next, phaseStartedMs: nowMs } : undefined,
    waitingFor: [...new Set(waitingFor)],
    contested,
  });
  const behind = replacements.flatMap(({ waitingFor }) => waitingFor);

  switch (rotation.phase) {
    case "nodeKeys":
      return plan(namesOf((node, report) => newKeysOf(node, report) === undefined));
    case "authorities":
      if (replacements.some(({ authority }) => authority !== "service-account")) return plan(behind);
      return plan(
        namesOf((node, report) => acceptsOldKeys(node, report)),
        { phase: "tokens" },
      );
    case "tokens": {
      const stalePods = findStalePods(nodes.flatMap(({ name }) => reports.get(name) ?? []));
      const isOver = stalePods.length === 0 || Math.abs(nowMs - rotation.phaseStartedMs) >= tokenOverlapMs;
      const unrefreshed = namesOf((_, report) => report?.unrefreshedPods === undefined);
      return plan([...behind, ...unrefreshed], isOver && { phase: "tokenKey", stalePods });
    }
    case "tokenKey":
      return plan(behind, replacements.length === 0 && { phase: "secrets" });
    case "secrets":
      return plan([]);
  }
}

/** Returns the public keys that the node has generated for this rotation and its current role, as one PEM text. */
export const newKeysOf = (
  { role }: Pick<NodeRecord, "role">,
  report: Pick<RotationReport, "nodeKey" | "workerKeys"> | undefined,
): string | undefined =>
  role === "server" ? report?.nodeKey : report?.workerKeys && Object.values(report.workerKeys).toSorted().join("");

/** Reports whether a key that a worker had before this rotation still identifies it. */
export const acceptsOldKeys = ({ keys, formerKeys }: NodeRecord, report: RotationReport | undefined): boolean =>
  keys !== undefined && (formerKeys !== undefined || keys.kubelet !== report?.workerKeys?.kubelet);

function findStalePods(reports: readonly RotationReport[]): readonly string[] {
  const switched = new Set(reports.flatMap(({ tokenUsers }) => tokenUsers?.new ?? []));
  const stale = reports.flatMap(({ unrefreshedPods = [], tokenUsers }) => [
    ...unrefreshedPods,
    ...(tokenUsers?.old ?? []).filter((pod) => !switched.has(pod)),
  ]);
  return limitReportedPods([...new Set(stale)].sort());
}
