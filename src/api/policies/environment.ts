/** The CEL variables for policies and match conditions. */
import {
  type CelType,
  dynType,
  type CelEnvironment,
  intType,
  kubernetesFunctions,
  listType,
  mapType,
  mutationFunctions,
  type ObjectType,
  objectType,
  opaqueType,
  patchStruct,
  stringType,
  boolType,
  timestampType,
} from "#api/cel/index.ts";

const strings = listType(stringType);

const kindType = objectType("kubernetes.GroupVersionKind", {
  group: stringType,
  version: stringType,
  kind: stringType,
});
const resourceType = objectType("kubernetes.GroupVersionResource", {
  group: stringType,
  version: stringType,
  resource: stringType,
});

/** The request in an AdmissionReview, without its objects, which are separate variables. */
export const admissionRequestType = objectType("kubernetes.AdmissionRequest", {
  kind: kindType,
  resource: resourceType,
  subResource: stringType,
  requestKind: kindType,
  requestResource: resourceType,
  requestSubResource: stringType,
  name: stringType,
  namespace: stringType,
  operation: stringType,
  userInfo: objectType("kubernetes.UserInfo", {
    username: stringType,
    uid: stringType,
    groups: strings,
    extra: mapType(stringType, strings),
  }),
  dryRun: boolType,
  options: dynType,
});

/** The Namespace fields that upstream declares: no owner references or managed fields, and `UID` instead of `uid`. */
export const namespaceType = objectType("kubernetes.Namespace", {
  metadata: objectType("kubernetes.NamespaceMetadata", {
    name: stringType,
    generateName: stringType,
    namespace: stringType,
    labels: mapType(stringType, stringType),
    annotations: mapType(stringType, stringType),
    UID: stringType,
    creationTimestamp: timestampType,
    deletionGracePeriodSeconds: intType,
    deletionTimestamp: timestampType,
    generation: intType,
    resourceVersion: stringType,
    finalizers: strings,
  }),
  spec: objectType("kubernetes.NamespaceSpec", { finalizers: strings }),
  status: objectType("kubernetes.NamespaceStatus", {
    phase: stringType,
    conditions: listType(
      objectType("kubernetes.NamespaceCondition", {
        type: stringType,
        status: stringType,
        lastTransitionTime: timestampType,
        message: stringType,
        reason: stringType,
      }),
    ),
  }),
});

export interface PolicyScope {
  /** Type of the `params` variable. Absent if the policy has no parameters. */
  readonly params?: CelType;
  /** Type of the `variables` variable. */
  readonly variables?: ObjectType;
  /** Type of the `object` and `oldObject` variables, if known. */
  readonly object?: CelType;
  /** False for message expressions, which cannot use `authorizer`. */
  readonly hasAuthorizer?: boolean;
  /** Whether the expression may contain `Object{…}` and `JSONPatch{…}`. */
  readonly isMutation?: boolean;
}

export function policyEnvironmentOf(scope: PolicyScope): CelEnvironment {
  const { params, variables, object = dynType, hasAuthorizer = true, isMutation = false } = scope;
  return {
    variables: {
      object,
      oldObject: object,
      request: admissionRequestType,
      namespaceObject: namespaceType,
      ...(params ? { params } : {}),
      ...(variables ? { variables } : {}),
      ...(hasAuthorizer ? authorizerTypes : {}),
    },
    functions: isMutation ? mutationFunctions : kubernetesFunctions,
    ...(isMutation ? { struct: patchStruct } : {}),
  };
}

const authorizerTypes = {
  authorizer: opaqueType("kubernetes.authorization.Authorizer"),
  "authorizer.requestResource": opaqueType("kubernetes.authorization.ResourceCheck"),
};
