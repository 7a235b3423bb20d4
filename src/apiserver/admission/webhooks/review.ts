/** AdmissionReview: the request to a webhook and its response. Pure. */
import { ApiError, decodeParsed, type ResourceDefinition } from "#api/index.ts";
import type { AdmissionResponse, AdmissionReview } from "#api/types/admission.v1.ts";
import type { Status } from "#api/types/meta.v1.ts";
import type { AdmissionRequest } from "../plugin.ts";
import { kindOf } from "../kinds.ts";
import { givenName, namespaceOf } from "../matching.ts";
import type { VersionedRequest } from "../versioned-request.ts";

const reviewVersion = "admission.k8s.io/v1";

export function reviewOf(
  uid: string,
  request: AdmissionRequest,
  { definition, object, old }: VersionedRequest,
): AdmissionReview {
  const { operation, subresource, user, dryRun, client } = request;
  const of = subresource === "" ? {} : { subResource: subresource, requestSubResource: subresource };
  return {
    kind: "AdmissionReview",
    apiVersion: reviewVersion,
    request: {
      uid,
      kind: kindOf({ definition, subresource }),
      resource: resourceOf(definition),
      ...of,
      requestKind: kindOf(request),
      requestResource: resourceOf(request.definition),
      ...optional("name", givenName(request)),
      ...optional("namespace", namespaceOf(request)),
      operation,
      userInfo: { ...user, groups: [...user.groups] } as NonNullable<AdmissionReview["request"]>["userInfo"],
      object: object ?? null,
      oldObject: old ?? null,
      dryRun,
      options: (operation === "CONNECT" ? undefined : client?.options) ?? null,
    },
  };
}

const resourceOf = ({ group, version, plural }: ResourceDefinition) => ({ group, version, resource: plural });

const optional = <K extends string>(key: K, value: string): { [Key in K]?: string } =>
  (value === "" ? {} : { [key]: value }) as { [Key in K]?: string };

/** Throws an Error that says what is wrong with the response. */
export function readResponse(
  answer: unknown,
  of: { readonly uid: string; readonly mayPatch: boolean },
): AdmissionResponse {
  const { apiVersion = "", kind = "" } = (answer ?? {}) as { readonly apiVersion?: string; readonly kind?: string };
  if (apiVersion !== reviewVersion || kind !== "AdmissionReview") {
    const got = `${apiVersion.includes("/") ? apiVersion : `/${apiVersion}`}, Kind=${kind}`;
    throw new Error(`expected webhook response of ${reviewVersion}, Kind=AdmissionReview, got ${got}`);
  }
  const { response } = decodeParsed<AdmissionReview>(answer, "admission/v1.AdmissionReview").object;
  if (!response) throw new Error("webhook response was absent");
  const { uid = "", patch = "", patchType } = response;
  if (uid !== of.uid) throw new Error(`expected response.uid=${JSON.stringify(of.uid)}, got ${JSON.stringify(uid)}`);
  if (!of.mayPatch) {
    if (patch !== "") throw new Error("validating webhook may not return response.patch");
    if (patchType !== undefined) throw new Error("validating webhook may not return response.patchType");
    return response;
  }
  if (patch !== "" && patchType === undefined) {
    throw new Error("webhook returned response.patch but not response.patchType");
  }
  if (patch === "" && patchType !== undefined) {
    throw new Error("webhook returned response.patchType but not response.patch");
  }
  if (patchType !== undefined && patchType !== "JSONPatch") {
    throw new Error(`webhook returned invalid response.patchType of ${JSON.stringify(patchType)}`);
  }
  return response;
}

const codeMin = 400;

/** Returns the Status from the webhook, with the webhook's name in its message. */
export function denial(webhook: string, status: Partial<Status> = {}): ApiError {
  const { message = "", reason = "", code = 0 } = status;
  const deniedBy = `admission webhook ${JSON.stringify(webhook)} denied the request`;
  const why = message || reason;
  return new ApiError({
    ...status,
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    message: why === "" ? `${deniedBy} without explanation` : `${deniedBy}: ${why}`,
    code: Math.max(code, codeMin),
  });
}
