/** Builds SubjectAccessReviews for webhooks, and the `request` variable for their match conditions. Pure. */
import { type FieldSelector, parseFieldSelector, parseLabelSelector, type Selector } from "#api/index.ts";
import { type CelEnvironment, kubernetesFunctions, listType, mapType, objectType, stringType } from "#api/cel/index.ts";
import type { SubjectAccessReview } from "#api/types/authorization.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { UserInfo } from "../types.ts";
import type { Attributes, ResourceAttributes } from "./attributes.ts";

export type AccessReviewSpec = SubjectAccessReview["spec"];

export function accessReviewSpec({ username, uid, groups, extra }: UserInfo, attributes: Attributes): AccessReviewSpec {
  return {
    ...(attributes.type === "path"
      ? { nonResourceAttributes: { path: attributes.path, verb: attributes.verb } }
      : { resourceAttributes: resourceAttributes(attributes) }),
    user: username,
    groups: [...groups],
    ...(extra ? { extra: Object.fromEntries(Object.entries(extra).map(([key, values]) => [key, [...values]])) } : {}),
    ...(uid ? { uid } : {}),
  };
}

function resourceAttributes(attributes: ResourceAttributes): AccessReviewSpec["resourceAttributes"] {
  const { namespace, verb, group, version = "", name, fieldSelector = "", labelSelector = "" } = attributes;
  const [resource = "", ...subresource] = attributes.resource.split("/");
  const texts = { namespace, verb, group, version, resource, subresource: subresource.join("/"), name };
  const fields = requirementsOf(fieldSelector, (text) => parseFieldSelector(text).map(fieldRequirement));
  const labels = requirementsOf(labelSelector, (text) => parseLabelSelector(text).flatMap(labelRequirement));
  return {
    ...Object.fromEntries(Object.entries(texts).filter(([, text]) => text !== "")),
    ...(fields.length > 0 ? { fieldSelector: { requirements: fields } } : {}),
    ...(labels.length > 0 ? { labelSelector: { requirements: labels } } : {}),
  };
}

/** An unparsable selector is omitted, so the webhook is asked about broader access than the request needs. */
function requirementsOf<T>(text: string, parse: (text: string) => readonly T[]): T[] {
  try {
    return text === "" ? [] : [...parse(text)];
  } catch {
    return [];
  }
}

const fieldRequirement = ({ field, operator, value }: FieldSelector[number]) => ({
  key: field,
  operator: operator === "=" ? "In" : "NotIn",
  values: [value],
});

const labelOperators = lookupTable<string>({
  "=": "In",
  "==": "In",
  in: "In",
  "!=": "NotIn",
  notin: "NotIn",
  exists: "Exists",
  "!": "DoesNotExist",
});

function labelRequirement({ key, operator, values }: Selector[number]) {
  const known = labelOperators[operator];
  if (known === undefined) return [];
  return [{ key, operator: known, ...(values.length > 0 ? { values: [...values] } : {}) }];
}

const strings = listType(stringType);
const requirement = objectType("kubernetes.SelectorRequirement", {
  key: stringType,
  operator: stringType,
  values: strings,
});
const selector = objectType("kubernetes.SelectorAttributes", {
  rawSelector: stringType,
  requirements: listType(requirement),
});

/** The CEL type of `request`, a SubjectAccessReview spec. */
export const accessReviewCelType = objectType("kubernetes.SubjectAccessReviewSpec", {
  resourceAttributes: objectType("kubernetes.ResourceAttributes", {
    namespace: stringType,
    verb: stringType,
    group: stringType,
    version: stringType,
    resource: stringType,
    subresource: stringType,
    name: stringType,
    fieldSelector: selector,
    labelSelector: selector,
  }),
  nonResourceAttributes: objectType("kubernetes.NonResourceAttributes", { path: stringType, verb: stringType }),
  user: stringType,
  groups: strings,
  extra: mapType(stringType, strings),
  uid: stringType,
});

export const matchConditionCelEnvironment: CelEnvironment = {
  variables: { request: accessReviewCelType },
  functions: kubernetesFunctions,
};
