/**
 * CertificateSigningRequests. The API server sets the requestor. Approvers write through the `approval` subresource,
 * and signers through `status`.
 */
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { checkPathSegment } from "#api/meta/names.ts";
import type { Draft, KubeObject } from "#api/meta/object.ts";
import { formatHumanDuration } from "#api/meta/time.ts";
import { defineResource, keepField, statusSubresource, statusVerbs } from "../../resource-definition.ts";
import type { StrategyContext } from "../../resource-definition.ts";
import type { CertificateSigningRequest } from "#api/types/certificates.v1.ts";
import { isApprovedOrDeniedCondition, preserveCsrConditions, setConditionTimes } from "./conditions.ts";
import { validateCsr, validateCsrUpdate } from "./validate.ts";

type Request = Draft<CertificateSigningRequest>;

export const certificateSigningRequests = defineResource<CertificateSigningRequest>({
  group: "certificates.k8s.io",
  version: "v1",
  kind: "CertificateSigningRequest",
  plural: "certificatesigningrequests",
  shortNames: ["csr"],
  namespaced: false,
  subresources: [
    {
      name: "approval",
      kind: "CertificateSigningRequest",
      verbs: statusVerbs,
      prepareForUpdate: (next, old, context) => prepareForApproval(next as Request, old as Request, context),
      validateUpdate: (next: KubeObject, old: KubeObject) =>
        validateCsrUpdate(next as Request, old as Request, { approves: true }),
      resetFields: ["spec", "status.certificate"],
    },
    statusSubresource("CertificateSigningRequest"),
  ],
  validateName: checkPathSegment,
  prepareForCreate: (request, { username, uid, groups, extra }) => {
    request.spec = { ...request.spec, username, groups: [...groups] };
    delete request.spec.uid;
    delete request.spec.extra;
    if (uid) request.spec.uid = uid;
    if (extra)
      request.spec.extra = Object.fromEntries(Object.entries(extra).map(([key, values]) => [key, [...values]]));
    request.status = {};
  },
  prepareForUpdate: (next, old) => {
    keepField(next, old, "spec");
    keepField(next, old, "status");
  },
  prepareForStatusUpdate: (next, old, context) => {
    keepField(next, old, "spec");
    preserveCsrConditions(next, old, isApprovedOrDeniedCondition);
    setConditionTimes(next, old, context.nowMs);
  },
  resetFields: { main: ["spec"], status: ["status.conditions"] },
  validate: validateCsr,
  validateUpdate: (next, old) => validateCsrUpdate(next, old, {}),
  validateStatusUpdate: (next, old) => validateCsrUpdate(next, old, { signs: true }),
  selectableFields: ({ spec }) => ({ "spec.signerName": spec?.signerName ?? "" }),
  columns: [
    nameColumn,
    ageColumn,
    textColumn("SignerName", "Signer that should issue the certificate", ({ spec }) => spec?.signerName || "<none>"),
    textColumn("Requestor", "User that made the request", ({ spec }) => spec?.username ?? ""),
    textColumn("RequestedDuration", "Requested lifetime of the certificate", ({ spec }) =>
      spec?.expirationSeconds === undefined ? "<none>" : formatHumanDuration(spec.expirationSeconds * 1000),
    ),
    textColumn("Condition", "Pending, Approved or Denied, and whether the certificate is issued", conditionText),
  ],
});

/** Approvers may change conditions only, not the certificate. */
function prepareForApproval(next: Request, old: Request, context: StrategyContext): void {
  keepField(next, old, "spec");
  const conditions = next.status?.conditions;
  next.status = { ...old.status, ...(conditions ? { conditions } : {}) };
  if (!conditions) delete next.status.conditions;
  setConditionTimes(next, old, context.nowMs);
}

function conditionText({ status }: Request): string {
  const has = (type: string): boolean => status?.conditions?.some((each) => each.type === type) ?? false;
  const approval = has("Denied") ? "Denied" : has("Approved") ? "Approved" : "Pending";
  return `${approval}${has("Failed") ? ",Failed" : ""}${status?.certificate ? ",Issued" : ""}`;
}
