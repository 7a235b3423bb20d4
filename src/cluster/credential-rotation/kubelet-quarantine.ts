/**
 * Closes a node's kubelet to the old credentials, which could read the new keys through it. The agent keeps the state in
 * a file, so that neither a restart nor an unreachable API lifts the quarantine.
 */
import { describeCertificate, kubeletQuarantineFile, type PkiDirectory } from "#lib/pki/index.ts";
import type { RotationNotice } from "#store/cluster/index.ts";
import type { KubeletCredentialRenewer } from "./kubelet-credential-renewer.ts";

const { name: file, none } = kubeletQuarantineFile;

/** Returns the CAs whose clients are admitted. They are empty until the new CAs exist. */
function read(directory: PkiDirectory): string | undefined {
  const text = directory.has(file) ? directory.read(file) : undefined;
  return text === none ? "" : text;
}

/** Resolves when it is safe to generate keys on this node. */
export async function updateKubeletQuarantine(
  { kubelet, directory }: { readonly kubelet: KubeletCredentialRenewer; readonly directory: PkiDirectory },
  { rotation }: RotationNotice,
): Promise<void> {
  const wanted = rotation?.phase === "secrets" ? undefined : rotation?.newCas;
  if (read(directory) !== wanted) {
    if (wanted === undefined) directory.remove(file);
    else directory.write(file, wanted || none);
  }
  if (wanted === "") await kubelet.closeQuarantinedStreams();
}

/** `certificate` is the client's, in PEM. Tokens are always quarantined. */
export function isKubeletClientQuarantined(directory: PkiDirectory, certificate: string | undefined): boolean {
  const admitted = read(directory);
  return (
    admitted !== undefined && (certificate === undefined || describeCertificate(certificate, admitted).issuer === "")
  );
}
