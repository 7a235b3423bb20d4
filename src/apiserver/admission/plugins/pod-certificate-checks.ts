/**
 * PodCertificateRequest checks that pure validation cannot perform: the signature, the current time and the user's
 * permissions.
 */
import {
  type Draft,
  type FieldError,
  forbiddenField,
  invalid,
  invalidValue,
  parseTime,
  semanticallyEqual,
} from "#api/index.ts";
import type { PodCertificateRequest } from "#api/types/certificates.v1.ts";
import { hasValidCsrSignature } from "#lib/pki/index.ts";
import { groupKindNameOf } from "../../registry/update-strategy.ts";
import { type AdmissionPlugin, type AdmissionRequest, forResource, type PluginContext } from "../plugin.ts";
import { isAuthorizedForSigner } from "./certificates.ts";

const requests = { group: "certificates.k8s.io", resource: "podcertificaterequests" };
const clockSkewMsMax = 5 * 60_000;

export function podCertificateChecks(context: PluginContext): AdmissionPlugin {
  const isRequest = forResource(requests);
  const isAnswer = forResource(requests, "status");
  return {
    name: "PodCertificateChecks",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    matches: (request) => (request.operation === "CREATE" ? isRequest(request) : isAnswer(request)),
    async validate(request) {
      const error = await (request.old ? checkAnswer(request, context) : checkProof(request));
      if (error) throw invalid(groupKindNameOf(request.definition, request.object!), [error]);
    },
  };
}

async function checkProof({ object }: AdmissionRequest): Promise<FieldError | undefined> {
  const stub = Uint8Array.fromBase64((object as Draft<PodCertificateRequest>).spec.stubPKCS10Request);
  if (await hasValidCsrSignature(stub)) return undefined;
  return invalidValue("spec.stubPKCS10Request", "<value omitted>", "invalid signature");
}

async function checkAnswer(request: AdmissionRequest, context: PluginContext): Promise<FieldError | undefined> {
  const { spec, status = {} } = request.object as Draft<PodCertificateRequest>;
  if (semanticallyEqual(status, (request.old as Draft<PodCertificateRequest>).status ?? {})) return undefined;
  if (!(await isAuthorizedForSigner(context, request, "sign"))) {
    const [user, signer] = [request.user.username, spec.signerName].map((text) => JSON.stringify(text));
    return forbiddenField("spec.signerName", `User ${user} is not permitted to "sign" for signer ${signer}`);
  }
  const notBeforeMs = parseTime(status.notBefore);
  if (notBeforeMs === undefined || Math.abs(notBeforeMs - context.clock.now()) < clockSkewMsMax) return undefined;
  return invalidValue(
    "status.notBefore",
    status.notBefore,
    "must be set to within 5 minutes of kube-apiserver's current time",
  );
}
