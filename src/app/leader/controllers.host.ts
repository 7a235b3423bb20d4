/** The controllers' access to keys and disks. */
import { rejectReservedSans } from "#cluster/certificates/index.ts";
import type { CredentialRegistry } from "#cluster/users/index.ts";
import { type ControllerOptions, kubeletServingSigner } from "#control/controllers/index.ts";
import { planVolumeMove, takeSnapshot } from "#control/scheduler/index.ts";
import { type Cidr, cidrsOf } from "#lib/base/index.ts";
import { type ClusterPki, fingerprintOf, signCertificateRequest } from "#lib/pki/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import type { ComponentEnvironment } from "../components/component.ts";
import { defineHostFunction } from "../components/on-host.ts";
import type { LocalApiServer } from "../server/api/api-server.ts";
import { systemAdminUser } from "../server/api/identities.ts";
import type { HostExtensions } from "../server/composition.ts";
import { storeBytesMax } from "../server/store/store.ts";

interface HostContext extends ComponentEnvironment {
  readonly extensions: HostExtensions;
  readonly apiServer: LocalApiServer;
  readonly leaderKey: LeaderKey;
  readonly certificates: { readonly pki: ClusterPki };
  readonly users: CredentialRegistry;
}

/** Returns the controller options that need the host: signing keys, and copying volumes between disks. */
export const controllerHostOptions = defineHostFunction(
  (
    context: HostContext,
    snapshot: () => ReturnType<typeof takeSnapshot>,
  ): Partial<ControllerOptions> & Pick<ControllerOptions, "rootCa"> => {
    const { config, extensions, apiServer, leaderKey } = context;
    const { pki } = context.certificates;
    return {
      // Including the kubelet CA lets pods verify kubelets too. kubelet-names.ts explains why that is safe.
      rootCa: pki.ca.trusted + pki.kubeletCa.trusted,
      tokenKeyId: fingerprintOf(pki.tokenKeys[0]!),
      certificateSigner: certificateSigner(pki, context.users, cidrsOf(config.serviceCidr)),
      storeBytesMax: storeBytesMax(config),
      chooseNodeForVolumes: async (move) => planVolumeMove(move, await snapshot()),
      ...extensions.controllerOptions(apiServer.clientFor({ user: systemAdminUser, userAgent: "agent", leaderKey })),
    };
  },
);

const certificateSigner = (
  pki: ClusterPki,
  users: CredentialRegistry,
  serviceCidrs: readonly Cidr[],
): ControllerOptions["certificateSigner"] => ({
  async sign(request, options) {
    if (options.signerName !== kubeletServingSigner) return signCertificateRequest(pki.ca, request, options);
    return rejectReservedSans(await signCertificateRequest(pki.kubeletCa, request, options), serviceCidrs);
  },
  record: (certificate, { requester, nowMs }) =>
    users.record(certificate, { source: "csr", issuedBy: requester, createdMs: nowMs }),
});
