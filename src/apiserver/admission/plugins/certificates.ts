/**
 * CertificateApproval and CertificateSigning: approving or signing a request requires the `approve` or `sign` verb on
 * its signer. CertificateSubjectRestriction: rejects client certificates for `system:masters` and for the groups of
 * kubun's own components.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/certificates
 */
import { type Draft, forbidden, readRequestedCertificate, semanticallyEqual } from "#api/index.ts";
import type { CertificateSigningRequest } from "#api/types/certificates.v1.ts";
import { reservedGroupPrefix } from "../../authn/token-authenticator.ts";
import { forResource, type AdmissionPlugin, type AdmissionRequest, type PluginContext } from "../plugin.ts";

const group = "certificates.k8s.io";
const requests = { group, resource: "certificatesigningrequests" };

/** The permission can be on the signer itself or on all signers in its domain. */
export function isAuthorizedForSigner(
  context: PluginContext,
  request: AdmissionRequest,
  verb: string,
): Promise<boolean> {
  const { user } = request;
  const signer = signerOf(request);
  const domain = signer.split("/", 1)[0];
  const onSigner = { type: "resource", verb, group, resource: "signers", namespace: "" } as const;
  return context.allows(user, { ...onSigner, name: signer }, { ...onSigner, name: `${domain}/*` });
}

/** Every kind in the group has this field, and it is immutable. */
export const signerOf = ({ object }: AdmissionRequest): string =>
  (object as Draft<CertificateSigningRequest>).spec?.signerName ?? "";

function refusal(request: AdmissionRequest, verb: string) {
  const signer = JSON.stringify(signerOf(request));
  return forbidden(requests, request.name, `user not permitted to ${verb} requests with signerName ${signer}`);
}

export function certificateApproval(context: PluginContext): AdmissionPlugin {
  return {
    name: "CertificateApproval",
    operations: ["UPDATE"],
    matches: forResource(requests, "approval"),
    async validate(request) {
      if (!(await isAuthorizedForSigner(context, request, "approve"))) throw refusal(request, "approve");
    },
  };
}

export function certificateSigning(context: PluginContext): AdmissionPlugin {
  return {
    name: "CertificateSigning",
    operations: ["UPDATE"],
    matches: forResource(requests, "status"),
    async validate(request) {
      const next = (request.object as Draft<CertificateSigningRequest>).status;
      const before = (request.old as Draft<CertificateSigningRequest>).status;
      const isSame =
        next?.certificate === before?.certificate &&
        semanticallyEqual(next?.conditions ?? [], before?.conditions ?? []);
      if (!isSame && !(await isAuthorizedForSigner(context, request, "sign"))) throw refusal(request, "sign");
    },
  };
}

const isReserved = (group: string): boolean => group === "system:masters" || group.startsWith(reservedGroupPrefix);

export const certificateSubjectRestriction: AdmissionPlugin = {
  name: "CertificateSubjectRestriction",
  operations: ["CREATE"],
  matches: forResource(requests),
  validate({ object, name }) {
    const { spec } = object as Draft<CertificateSigningRequest>;
    if (spec.signerName !== "kubernetes.io/kube-apiserver-client") return;
    const group = readRequestedCertificate(spec.request)?.organizations.find(isReserved);
    if (group === undefined) return;
    const why = `use of kubernetes.io/kube-apiserver-client signer with ${group} group is not allowed`;
    throw forbidden(requests, name, why);
  },
};
