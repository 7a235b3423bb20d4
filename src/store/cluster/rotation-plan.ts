/** Plans a CA rotation, which advances to the next step once all nodes have completed the current one. Pure. */
import type { CaName, CaRecord, NodeCertificates, CaRotationState, RotationStep } from "./ca-records.ts";
import type { CredentialRotation } from "./credential-rotation.ts";
import type { NodeRecord } from "./records.ts";

export interface CaRotationPlan {
  /** Undefined if the rotation cannot advance yet. */
  readonly next: RotationStep | "done" | undefined;
  /** Nodes that have not completed the current step. */
  readonly waitingFor: readonly string[];
}

const following: Readonly<Record<RotationStep, RotationStep | "done">> = {
  trust: "sign",
  sign: "serve",
  serve: "remove",
  remove: "done",
};
/** Minimum step duration. Other clients, such as extension API servers, need time to load the new CA. */
export const rotationStepMsMin = 10_000;
const ofWorkers: ReadonlySet<CaName> = new Set(["ca", "kubelet-client-ca"]);

export function planCaRotation(of: {
  readonly record: CaRecord & { readonly replacement: CaRotationState };
  readonly nodes: readonly Pick<NodeRecord, "name" | "role">[];
  readonly certificates: readonly NodeCertificates[];
  readonly nowMs: number;
  /** The phase of the credential rotation that this rotation belongs to, if any. */
  readonly phase?: CredentialRotation["phase"] | undefined;
}): CaRotationPlan {
  const { record, nodes, certificates, nowMs, phase } = of;
  const { step, stepStartedMs, overlapMs, without } = record.replacement;
  const waitingFor = nodes
    .filter(({ role }) => role === "server" || ofWorkers.has(record.name))
    .filter(({ name }) => !without.includes(name))
    .filter(
      ({ name }) =>
        !hasFollowed(
          record,
          certificates.find(({ node }) => node === name),
        ),
    )
    .map(({ name }) => name);
  const lastsMs = Math.max(rotationStepMsMin, step === "sign" ? overlapMs : 0);
  // New tokens must not be readable with the old certificates, and old tokens must work until pods have new ones.
  const isHeld =
    record.name === "service-account" && (phase === "authorities" || (phase === "tokens" && step === "sign"));
  const isOver = !isHeld && waitingFor.length === 0 && nowMs - stepStartedMs >= lastsMs;
  // The token key signs no serving certificates.
  const next = record.name === "service-account" && step === "sign" ? "remove" : following[step];
  return { next: isOver ? next : undefined, waitingFor };
}

function hasFollowed(
  { name, newest, replacement }: CaRecord & { readonly replacement: CaRotationState },
  of: NodeCertificates | undefined,
): boolean {
  const known = of?.authorities.filter((each) => each.name === name) ?? [];
  const next = known.find(({ fingerprint }) => fingerprint === newest);
  if (of === undefined || next === undefined) return false;
  const own = of.certificates.filter(({ authority }) => authority === name);
  const isSignedByNext = ({ issuer }: { readonly issuer: string }): boolean => issuer === newest;
  switch (replacement.step) {
    case "trust":
      return true;
    case "sign":
      return next.signing && own.filter(({ isPublished }) => !isPublished).every(isSignedByNext);
    case "serve":
      return own.every(isSignedByNext);
    case "remove":
      return known.length === 1;
  }
}
