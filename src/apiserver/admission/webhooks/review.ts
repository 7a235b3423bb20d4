/** AdmissionReview: the request to a webhook and its response. Pure. */
import { ApiError, decodeParsedObject, type ResourceDefinition } from "#api/index.ts";
import type { AdmissionResponse, AdmissionReview } from "#api/types/admission.v1.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { isJsonObject } from "#lib/base/index.ts";
import type { AdmissionRequest } from "../plugin.ts";
import { requestKindOf } from "../kinds.ts";
import { requestObjectName, requestNamespaceOf } from "../matching.ts";
import type { VersionedRequest } from "../versioned-request.ts";

const reviewVersion = "admission.k8s.io/v1";
const betaVersion = "admission.k8s.io/v1beta1";

/**
 * Returns the apiVersion for the first supported entry of `admissionReviewVersions`. Both versions have the same
 * fields.
 */
export const preferredReviewVersion = (accepted: readonly string[] = []): string =>
  accepted.find((each) => each === "v1" || each === "v1beta1") === "v1beta1" ? betaVersion : reviewVersion;

export function admissionReviewOf(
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
      kind: requestKindOf({ definition, subresource }),
      resource: resourceOf(definition),
      ...of,
      requestKind: requestKindOf(request),
      requestResource: resourceOf(request.definition),
      ...optional("name", requestObjectName(request)),
      ...optional("namespace", requestNamespaceOf(request)),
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

interface Expectation {
  readonly uid: string;
  readonly mayPatch: boolean;
  /** Defaults to v1. */
  readonly apiVersion?: string;
}

/** Returns the response, with a patch only if there is something to apply. Throws an Error that says what is wrong. */
export function parseAdmissionResponse(answer: unknown, of: Expectation): AdmissionResponse {
  // v1beta1 requires neither the type, the uid nor the patchType.
  const isBeta = of.apiVersion === betaVersion;
  const { patch, ...response } = isBeta ? decodeResponse(answer) : readV1Response(answer, of);
  if (!patch || !of.mayPatch || !response.allowed) return response;
  if (!isBeta && response.patchType !== "JSONPatch") {
    throw new Error(`webhook returned invalid response.patchType of ${JSON.stringify(response.patchType)}`);
  }
  // Go encodes a nil slice of operations as null.
  const operations: unknown = JSON.parse(atob(patch)) ?? [];
  if (!Array.isArray(operations) || !operations.every(isJsonObject))
    throw new Error("response.patch is not a JSON patch");
  return operations.length === 0 ? response : { ...response, patch };
}

function decodeResponse(answer: unknown): AdmissionResponse {
  const review = { response: (answer as Partial<AdmissionReview> | null)?.response ?? null };
  const { response } = decodeParsedObject<AdmissionReview>(review, "admission/v1.AdmissionReview").object;
  if (!response) throw new Error("webhook response was absent");
  return response;
}

function readV1Response(answer: unknown, of: Expectation): AdmissionResponse {
  const { apiVersion = "", kind = "" } = (answer ?? {}) as { readonly apiVersion?: string; readonly kind?: string };
  if (apiVersion !== reviewVersion || kind !== "AdmissionReview") {
    const got = `${apiVersion.includes("/") ? apiVersion : `/${apiVersion}`}, Kind=${kind}`;
    throw new Error(`expected webhook response of ${reviewVersion}, Kind=AdmissionReview, got ${got}`);
  }
  const response = decodeResponse(answer);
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
  return response;
}

const codeMin = 400;

/** Returns the Status from the webhook, with the webhook's name in its message. */
export function webhookDeniedError(webhook: string, status: Partial<Status> = {}): ApiError {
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
