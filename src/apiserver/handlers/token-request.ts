/**
 * `POST serviceaccounts/x/token`: issues a token with a limited lifetime and audience. A token that is bound to an
 * object becomes invalid when that object is deleted.
 *
 * @see k8s.io/kubernetes/pkg/registry/core/serviceaccount/storage
 */
import {
  badRequest,
  conflict,
  type FieldError,
  formatTime,
  invalid,
  invalidValue,
  methodNotAllowed,
  notFound,
} from "#api/index.ts";
import type { TokenRequest } from "#api/types/authentication.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { unverifiedClaims } from "#lib/base/index.ts";
import { expirationMaxSeconds, type ObjectRef } from "../authn/service-account-tokens.ts";
import { checkNodeToken } from "./node-token.ts";
import { decodeKind, isDryRun } from "./write/decode.ts";
import { admitVirtualObject, setNamespace, type ResourceRequest } from "./request.ts";
import { jsonResponse } from "./response/responses.ts";

const expirationDefaultSeconds = 3600;
const expirationMinSeconds = 600;
const bindableKinds = new Map(Object.entries({ Node: "nodes", Pod: "pods", Secret: "secrets" }));

export async function handleTokenRequest(request: ResourceRequest): Promise<Response> {
  const { parts, context, info, definition } = request;
  if (info.verb !== "create") {
    throw methodNotAllowed({ group: "", resource: "serviceaccounts" }, context.request.method.toLowerCase());
  }
  const body = await decodeKind<TokenRequest>(context, "authentication/v1.TokenRequest");
  if ((body.metadata.name ||= info.name) !== info.name) {
    throw invalidRequest([
      invalidValue("metadata.name", body.metadata.name, "must match the service account name if specified"),
    ]);
  }
  setNamespace(body, definition, info.namespace);
  const dryRun = isDryRun(context);
  body.spec = { expirationSeconds: expirationDefaultSeconds, ...body.spec };
  const { audiences: requestedAudiences } = body.spec;
  const prepare = () => {
    if (!body.spec?.audiences?.length) body.spec = { ...body.spec, audiences: [parts.tokens.issuer] };
  };
  await admitVirtualObject(request, { operation: "CREATE", object: body, dryRun, prepare });
  const { metadata, spec = {} } = body;
  const account = parts.registry.decode(definition, await parts.registry.get(definition, info));
  if (metadata.uid && metadata.uid !== account.metadata.uid) {
    const why = `the UID in the token request (${metadata.uid}) does not match the UID of the service account (${account.metadata.uid})`;
    throw conflict({ group: "authentication.k8s.io", resource: "TokenRequest" }, info.name, why);
  }
  const expirationSeconds = spec.expirationSeconds ?? expirationDefaultSeconds;
  const errors = expirationErrors(expirationSeconds);
  if (errors.length > 0) throw invalidRequest(errors);
  const audiences = spec.audiences!;
  const bound = await boundObject(request, { ...spec, audiences: requestedAudiences });
  const issued = dryRun
    ? { token: "", expiresMs: context.nowMs + expirationSeconds * 1000 }
    : parts.tokens.issue(
        {
          namespace: info.namespace,
          account: { name: info.name, uid: account.metadata.uid! },
          audiences,
          expirationSeconds,
          ...bound,
        },
        context.nowMs,
      );
  if (!dryRun)
    context.audit?.annotate(
      "authentication.kubernetes.io/issued-credential-id",
      `JTI=${String(unverifiedClaims(issued.token)?.["jti"])}`,
    );
  const { name, namespace } = info;
  const answer: TokenRequest = {
    kind: "TokenRequest",
    apiVersion: "authentication.k8s.io/v1",
    metadata: { ...metadata, name, namespace, uid: account.metadata.uid, creationTimestamp: formatTime(context.nowMs) },
    spec: { ...spec, audiences, expirationSeconds },
    status: { token: issued.token, expirationTimestamp: formatTime(issued.expiresMs) },
  };
  return jsonResponse(context, answer, 201);
}

const invalidRequest = (errors: readonly FieldError[]) =>
  invalid({ group: "authentication.k8s.io", kind: "TokenRequest", name: "" }, errors);

function expirationErrors(seconds: number): FieldError[] {
  const field = "spec.expirationSeconds";
  if (seconds < expirationMinSeconds) {
    return [invalidValue(field, seconds, "may not specify a duration less than 10 minutes")];
  }
  if (seconds > expirationMaxSeconds) {
    return [invalidValue(field, seconds, "may not specify a duration larger than 2^32 seconds")];
  }
  return [];
}

async function boundObject(
  request: ResourceRequest,
  { boundObjectRef: ref, audiences = [] }: NonNullable<TokenRequest["spec"]>,
): Promise<{ readonly pod?: ObjectRef; readonly secret?: ObjectRef; readonly node?: ObjectRef }> {
  if (ref === undefined) {
    await checkNodeToken(request, undefined, audiences);
    return {};
  }
  const { kind = "", name = "", uid } = ref;
  const plural = bindableKinds.get(kind);
  if (plural === undefined || ref.apiVersion?.includes("/")) {
    throw badRequest(`cannot bind token to object of type ${ref.apiVersion ?? ""}, Kind=${kind}`);
  }
  const { parts, info } = request;
  const definition = parts.versions.find({ group: "", version: "v1", resource: plural });
  if (definition === undefined) throw notFound({ group: "", resource: plural }, name);
  const namespace = definition.namespaced ? info.namespace : "";
  const object = parts.registry.decode(definition, await parts.registry.get(definition, { namespace, name }));
  const pod = plural === "pods" ? (object as Pod) : undefined;
  await checkNodeToken(request, pod, audiences);
  if (uid && uid !== object.metadata.uid) {
    const why = `the UID in the bound object reference (${uid}) does not match the UID in record. The object might have been deleted and then recreated`;
    throw conflict({ group: "", resource: plural }, name, why);
  }
  const reference = { name, uid: object.metadata.uid! };
  if (pod) checkPodRunsAs(pod, info.name);
  if (pod) return { pod: reference, ...nodeOf(request, pod) };
  return plural === "nodes" ? { node: reference } : { secret: reference };
}

function checkPodRunsAs(pod: Pod, account: string): void {
  const runsAs = pod.spec?.serviceAccountName ?? "";
  if (runsAs === account) return;
  const detail = `cannot bind token for serviceaccount ${JSON.stringify(account)} to pod running with different serviceaccount name.`;
  throw badRequest(detail);
}

function nodeOf({ parts }: ResourceRequest, pod: Pod): { readonly node?: ObjectRef } {
  const name = pod.spec?.nodeName;
  const definition = parts.versions.find({ group: "", version: "v1", resource: "nodes" });
  if (!name || definition === undefined) return {};
  const resource = parts.cache.resource(definition);
  const entry = resource.get(`${resource.prefix}${name}`);
  if (entry === undefined) return {};
  return { node: { name, uid: parts.versions.decode(definition, entry).metadata.uid! } };
}
