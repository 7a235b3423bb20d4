/** The variables of CEL expressions in match conditions and admission policies. */
import { type KubeObject, parseFieldSelector } from "#api/index.ts";
import {
  type AuthorizationResult,
  type AuthorizationQuery,
  Authorizer,
  dynType,
  fromJson,
  ResourceCheck,
  type CelVariables,
} from "#api/cel/index.ts";
import { namespaceType, objectToCelValue, admissionRequestType } from "#api/policies/index.ts";
import { serviceAccountUser } from "../authn/service-account-tokens.ts";
import type { Attributes } from "../authz/attributes.ts";
import { syncAuthorizer } from "./awaited-decisions.ts";
import type { AdmissionRequest, PluginContext } from "./plugin.ts";
import { requestObjectName } from "./matching.ts";
import type { VersionedRequest } from "./versioned-request.ts";
import { admissionReviewOf } from "./webhooks/review.ts";
import { typeOfObject } from "./kinds.ts";

/**
 * Builds each variable lazily, because most expressions read only a few. Evaluate the expressions inside `withAuthorizerDecisions`.
 */
export async function requestVariables(
  { namespace: find, authorize }: PluginContext,
  request: AdmissionRequest,
  versioned: VersionedRequest,
): Promise<CelVariables> {
  const { definition, subresource, namespace, user } = request;
  const name = requestObjectName(request);
  const found = namespace === "" ? undefined : await find(namespace);
  const decide = syncAuthorizer(authorize);
  const check = (query: AuthorizationQuery): AuthorizationResult =>
    decide(query.serviceAccount ? serviceAccountUser({ ...query.serviceAccount, uid: "" }) : user, attributesOf(query));
  const type = typeOfObject({ definition: versioned.definition, subresource });
  return lazily({
    object: () => objectToCelValue(versioned.object, type),
    oldObject: () => objectToCelValue(versioned.old, type),
    request: () =>
      fromJson(
        admissionReviewOf("", request, { ...versioned, object: undefined, old: undefined }).request,
        admissionRequestType,
      ),
    namespaceObject: () => fromJson(found ?? null, namespaceType),
    authorizer: () => new Authorizer(check),
    "authorizer.requestResource": () => {
      const of = {
        group: definition.group,
        resource: definition.plural,
        subresource,
        namespace,
        name,
        fieldSelector: "",
      };
      return new ResourceCheck(new Authorizer(check), of);
    },
  });
}

/** Returns the same variables and `params`. */
export const withParamsVariable = (variables: CelVariables, param: KubeObject | undefined): CelVariables =>
  Object.create(variables, { params: { value: fromJson(param ?? null, dynType) } });

function lazily(values: Readonly<Record<string, () => CelVariables[string]>>): CelVariables {
  const made = {};
  for (const [name, make] of Object.entries(values)) {
    Object.defineProperty(made, name, {
      configurable: true,
      enumerable: true,
      get() {
        const value = make();
        Object.defineProperty(made, name, { value, enumerable: true });
        return value;
      },
    });
  }
  return made;
}

function attributesOf({ verb, of }: AuthorizationQuery): Attributes {
  if ("path" in of) return { type: "path", verb, path: of.path };
  const { group, resource, subresource, namespace, name, fieldSelector } = of;
  const fields = fieldSelector === "" ? undefined : equalitiesOf(fieldSelector);
  return {
    type: "resource",
    verb,
    group,
    namespace,
    name,
    fieldSelector,
    resource: subresource === "" ? resource : `${resource}/${subresource}`,
    ...(fields ? { fields } : {}),
  };
}

function equalitiesOf(selector: string): Record<string, string> | undefined {
  try {
    const equalities = parseFieldSelector(selector).filter(({ operator }) => operator === "=");
    return Object.fromEntries(equalities.map(({ field, value }) => [field, value]));
  } catch {
    // An invalid selector restricts nothing.
    return undefined;
  }
}
