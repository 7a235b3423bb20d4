/**
 * Authentication and authorization reviews. They are evaluated but not stored.
 *
 * @see k8s.io/kubernetes/pkg/registry/authentication
 * @see k8s.io/kubernetes/pkg/registry/authorization
 */
import {
  badRequest,
  type FieldError,
  formatFieldSelector,
  formatSelector,
  invalid,
  invalidValue,
  type KubeObject,
  requirementFromExpression,
  type ResourceDefinition,
} from "#api/index.ts";
import { certificateExtra, certificateKeyExtra, revokedReason } from "#api/kubun/index.ts";
import type { SelfSubjectReview, TokenReview } from "#api/types/authentication.v1.ts";
import type {
  LocalSubjectAccessReview,
  NonResourceAttributes,
  ResourceAttributes,
  SelfSubjectAccessReview,
  SelfSubjectRulesReview,
  SubjectAccessReview,
  SubjectAccessReviewStatus,
} from "#api/types/authorization.v1.ts";
import { TokenError } from "../authn/token-authenticator.ts";
import { type Attributes, selectedFields } from "../authz/attributes.ts";
import type { UserInfo } from "../types.ts";
import { setNamespace, type ResourceRequest } from "./request.ts";
import { jsonResponse } from "./response/responses.ts";
import { decodeKind } from "./write/decode.ts";

export async function handleSelfSubjectReview(request: ResourceRequest): Promise<Response> {
  const review = await decodeKind<SelfSubjectReview>(request.context, request.definition.type);
  return answer(request, review, { userInfo: userInfo(request.context.user) });
}

export async function handleTokenReview(request: ResourceRequest): Promise<Response> {
  const review = await decodeKind<TokenReview>(request.context, request.definition.type);
  const { token = "", audiences } = review.spec ?? {};
  if (token === "") throw badRequest("token is required for TokenReview in authentication");
  const { tokens, access } = request.parts;
  try {
    const owner = await access.tokens.authenticate(token, audiences?.length ? audiences : [tokens.issuer]);
    return answer(request, review, { authenticated: true, user: userInfo(owner.user), audiences: owner.audiences });
  } catch (error) {
    if (!(error instanceof TokenError)) throw error;
    return answer(request, review, { authenticated: false, error: error.message });
  }
}

export async function handleSelfAccessReview(request: ResourceRequest): Promise<Response> {
  const review = await decodeKind<SelfSubjectAccessReview>(request.context, request.definition.type);
  check(request.definition, attributeErrors(review.spec ?? {}));
  return answer(request, review, await accessOf(request, request.context.user, review.spec));
}

export async function handleAccessReview(request: ResourceRequest): Promise<Response> {
  const review = await decodeKind<SubjectAccessReview>(request.context, request.definition.type);
  const spec = review.spec ?? {};
  check(request.definition, [...attributeErrors(spec), ...subjectErrors(spec)]);
  const user = subjectOf(spec);
  if (await isRevoked(request, user)) {
    return answer(request, review, { allowed: false, denied: true, reason: revokedReason });
  }
  return answer(request, review, await accessOf(request, user, spec));
}

async function isRevoked({ parts }: ResourceRequest, user: UserInfo): Promise<boolean> {
  const publicKey = user.extra?.[certificateKeyExtra]?.[0];
  const nodeKeyCheck = publicKey === undefined ? undefined : parts.isAccepted({ ...user, publicKey });
  if (nodeKeyCheck !== undefined) return !(await nodeKeyCheck);
  const pem = user.extra?.[certificateExtra]?.[0];
  return pem !== undefined && parts.userCertificates?.reviewUse(pem) === "revoked";
}

/** Handles LocalSubjectAccessReview, for users who may review only one namespace. */
export async function handleLocalAccessReview(request: ResourceRequest): Promise<Response> {
  const { definition, info } = request;
  const review = await decodeKind<LocalSubjectAccessReview>(request.context, definition.type);
  setNamespace(review, definition, info.namespace);
  const spec = review.spec ?? {};
  const errors = [...attributeErrors(spec), ...subjectErrors(spec)];
  const { resourceAttributes, nonResourceAttributes } = spec;
  if (resourceAttributes && resourceAttributes.namespace !== info.namespace) {
    const field = "spec.resourceAttributes.namespace";
    errors.push(invalidValue(field, resourceAttributes.namespace ?? "", "must match metadata.namespace"));
  }
  if (nonResourceAttributes) {
    errors.push(
      invalidValue("spec.nonResourceAttributes", nonResourceAttributes, "disallowed on this kind of request"),
    );
  }
  check(definition, errors);
  return answer(request, review, await accessOf(request, subjectOf(spec), spec));
}

export async function handleSelfRulesReview(request: ResourceRequest): Promise<Response> {
  const { context, parts } = request;
  const review = await decodeKind<SelfSubjectRulesReview>(context, request.definition.type);
  const namespace = review.spec?.namespace ?? "";
  if (namespace === "") throw badRequest("no namespace on request");
  const { resourceRules, nonResourceRules, problems } = parts.authorizer.rulesFor(context.user, namespace);
  const incomplete = problems.length > 0;
  const evaluationError = incomplete ? { evaluationError: problems.join(", ") } : {};
  return answer(request, review, { resourceRules, nonResourceRules, incomplete, ...evaluationError });
}

interface AccessSpec {
  readonly resourceAttributes?: ResourceAttributes;
  readonly nonResourceAttributes?: NonResourceAttributes;
}

interface SubjectSpec {
  readonly user?: string;
  readonly groups?: string[];
  readonly uid?: string;
  readonly extra?: Record<string, string[]>;
}

function check({ group }: ResourceDefinition, errors: readonly FieldError[]): void {
  if (errors.length > 0) throw invalid({ group, kind: "", name: "" }, errors);
}

function attributeErrors({ resourceAttributes, nonResourceAttributes }: AccessSpec): FieldError[] {
  if (resourceAttributes && nonResourceAttributes) {
    const detail = "cannot be specified in combination with resourceAttributes";
    return [invalidValue("spec.nonResourceAttributes", nonResourceAttributes, detail)];
  }
  if (resourceAttributes) return selectorErrors(resourceAttributes);
  if (nonResourceAttributes) return [];
  const detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
  return [invalidValue("spec.resourceAttributes", null, detail)];
}

function selectorErrors({ fieldSelector, labelSelector }: ResourceAttributes): FieldError[] {
  return Object.entries({ fieldSelector, labelSelector }).flatMap(([name, selector]) => {
    if (selector === undefined || Boolean(selector.rawSelector) !== Boolean(selector.requirements?.length)) return [];
    return invalidValue(
      `spec.resourceAttributes.${name}`,
      selector,
      "exactly one of rawSelector or requirements must be specified",
    );
  });
}

function subjectErrors({ user = "", groups = [] }: SubjectSpec): FieldError[] {
  if (user !== "" || groups.length > 0) return [];
  return [invalidValue("spec.user", "", "at least one of user or group must be specified")];
}

function subjectOf({ user = "", groups = [], uid, extra }: SubjectSpec): UserInfo {
  return { username: user, groups, ...(uid ? { uid } : {}), ...(extra ? { extra } : {}) };
}

async function accessOf(
  { parts }: ResourceRequest,
  user: UserInfo,
  spec: AccessSpec,
): Promise<SubjectAccessReviewStatus> {
  const attributes = attributesOf(spec.resourceAttributes, spec.nonResourceAttributes);
  const { allowed, denied, reason, error } = await parts.authorizer.authorize(user, attributes);
  return {
    allowed,
    ...(denied ? { denied } : {}),
    ...(reason === "" ? {} : { reason }),
    ...(error === undefined ? {} : { evaluationError: error }),
  };
}

function attributesOf(resource: ResourceAttributes | undefined, path: NonResourceAttributes | undefined): Attributes {
  if (resource === undefined) return { type: "path", verb: path?.verb ?? "", path: path?.path ?? "" };
  const { verb = "", group = "", version = "", namespace = "", name = "", subresource } = resource;
  const plural = resource.resource ?? "";
  const selectors = selectorsOf(resource);
  const fields = selectedFields(selectors.fieldSelector);
  return {
    type: "resource",
    verb,
    group,
    version,
    ...selectors,
    resource: subresource ? `${plural}/${subresource}` : plural,
    namespace,
    name,
    ...(fields ? { fields } : {}),
  };
}

/** Ignores requirements that a request could not have. The review is then about broader access, which is safe. */
function selectorsOf({ fieldSelector, labelSelector }: ResourceAttributes) {
  const fields = (fieldSelector?.requirements ?? [])
    .filter(({ operator, values }) => ["In", "NotIn"].includes(operator) && values?.length === 1)
    .map(
      ({ key = "", operator, values }) =>
        ({ field: key, operator: operator === "In" ? "=" : "!=", value: values![0]! }) as const,
    );
  const labels = (labelSelector?.requirements ?? [])
    .filter(({ operator }) => ["In", "NotIn", "Exists", "DoesNotExist"].includes(operator))
    .map(requirementFromExpression);
  return {
    fieldSelector: fieldSelector?.rawSelector ?? formatFieldSelector(fields),
    labelSelector: labelSelector?.rawSelector ?? formatSelector(labels),
  };
}

function userInfo({ username, uid, groups, extra }: UserInfo): object {
  return { username, ...(uid ? { uid } : {}), groups, ...(extra ? { extra } : {}) };
}

function answer({ context }: ResourceRequest, review: KubeObject, status: unknown): Response {
  return jsonResponse(context, { ...review, status }, 201);
}
