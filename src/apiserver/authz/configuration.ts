/** AuthorizationConfiguration (apiserver.config.k8s.io/v1), the file of `--authorization-config`. Pure. */
import {
  checkDns1123Subdomain,
  duplicate,
  type FieldError,
  invalidValue,
  notSupported,
  required,
  tooMany,
} from "#api/index.ts";
import { configurationKind } from "#api/crd/index.ts";
import { compileMatchConditions } from "#api/policies/index.ts";
import { parseDuration } from "#lib/base/index.ts";
import { matchConditionCelEnvironment } from "./access-review.ts";

export interface AuthorizationConfiguration {
  readonly authorizers: readonly AuthorizerConfiguration[];
}

export interface AuthorizerConfiguration {
  readonly type: string;
  readonly name: string;
  /** Set only for the Webhook type. */
  readonly webhook?: WebhookConfiguration;
}

export interface WebhookConfiguration {
  readonly timeout: string;
  readonly authorizedTTL: string;
  readonly cacheAuthorizedRequests: boolean;
  readonly unauthorizedTTL: string;
  readonly cacheUnauthorizedRequests: boolean;
  readonly subjectAccessReviewVersion: string;
  readonly matchConditionSubjectAccessReviewVersion?: string;
  readonly failurePolicy: string;
  readonly connectionInfo: { readonly type: string; readonly kubeConfigFile?: string };
  readonly matchConditions?: readonly { readonly expression: string }[];
}

/** Upstream also supports ABAC, AlwaysAllow and AlwaysDeny. */
const types = ["Node", "RBAC", "Webhook"];
const conditionsMax = 64;
const timeoutMsMax = 30_000;

const text = { type: "string" } as const;

export const authorizationConfiguration = configurationKind<AuthorizationConfiguration>({
  group: "apiserver.config.k8s.io",
  versions: ["v1", "v1beta1", "v1alpha1"],
  kind: "AuthorizationConfiguration",
  schema: {
    type: "object",
    required: ["authorizers"],
    properties: {
      authorizers: {
        type: "array",
        items: {
          type: "object",
          properties: {
            type: text,
            name: text,
            webhook: {
              type: "object",
              properties: {
                timeout: text,
                authorizedTTL: { ...text, default: "5m" },
                cacheAuthorizedRequests: { type: "boolean", default: true },
                unauthorizedTTL: { ...text, default: "30s" },
                cacheUnauthorizedRequests: { type: "boolean", default: true },
                subjectAccessReviewVersion: text,
                matchConditionSubjectAccessReviewVersion: text,
                failurePolicy: text,
                connectionInfo: { type: "object", properties: { type: text, kubeConfigFile: text } },
                matchConditions: { type: "array", items: { type: "object", properties: { expression: text } } },
              },
            },
          },
        },
      },
    },
  },
  validate: authorizationProblems,
});

function authorizationProblems({ authorizers }: AuthorizationConfiguration): readonly FieldError[] {
  if (authorizers.length === 0) return [required("authorizers", "at least one authorization mode must be defined")];
  return authorizers.flatMap((each, index) => {
    const before = authorizers.slice(0, index);
    return authorizerProblems(each, `authorizers[${index}]`, before);
  });
}

function authorizerProblems(
  { type = "", name = "", webhook }: Partial<AuthorizerConfiguration>,
  path: string,
  before: readonly AuthorizerConfiguration[],
): readonly FieldError[] {
  if (type === "") return [required(`${path}.type`)];
  if (!types.includes(type)) return [notSupported(`${path}.type`, type, types)];
  if (type !== "Webhook" && before.some((each) => each.type === type)) return [duplicate(`${path}.type`, type)];
  const nameProblems = checkDns1123Subdomain(name).map((why) => `authorizer name is invalid: ${why}`);
  return [
    ...(name === "" ? [required(`${path}.name`)] : nameProblems.map((why) => invalidValue(`${path}.name`, name, why))),
    ...(name !== "" && before.some((each) => each.name === name) ? [duplicate(`${path}.name`, name)] : []),
    ...(type === "Webhook" ? [] : webhook ? [invalidValue(`${path}.webhook`, "non-null", onlyForWebhooks)] : []),
    ...(type !== "Webhook"
      ? []
      : webhook
        ? webhookProblems(webhook, path)
        : [required(`${path}.webhook`, "required when type=Webhook")]),
  ];
}

const onlyForWebhooks = "may only be specified when type=Webhook";

/** Field paths omit `webhook`, as in upstream's messages. */
function webhookProblems(webhook: Partial<WebhookConfiguration>, path: string): readonly FieldError[] {
  const { matchConditions = [], matchConditionSubjectAccessReviewVersion: conditionVersion = "" } = webhook;
  const conditionField = `${path}.matchConditionSubjectAccessReviewVersion`;
  return [
    ...durationProblems(webhook.timeout, `${path}.timeout`, timeoutMsMax),
    ...durationProblems(webhook.authorizedTTL, `${path}.authorizedTTL`),
    ...durationProblems(webhook.unauthorizedTTL, `${path}.unauthorizedTTL`),
    ...choiceProblems(webhook.subjectAccessReviewVersion, `${path}.subjectAccessReviewVersion`, ["v1", "v1beta1"]),
    ...(conditionVersion !== ""
      ? choiceProblems(conditionVersion, conditionField, ["v1"])
      : matchConditions.length > 0
        ? [required(conditionField, "required if match conditions are specified")]
        : []),
    ...choiceProblems(webhook.failurePolicy, `${path}.failurePolicy`, ["NoOpinion", "Deny"]),
    ...connectionProblems(webhook.connectionInfo ?? {}, `${path}.connectionInfo`),
    ...conditionProblems(matchConditions, `${path}.matchConditions`),
  ];
}

function durationProblems(value: string | undefined, path: string, maxMs = Infinity): readonly FieldError[] {
  if (value === undefined) return [required(path)];
  const ms = parseDuration(value);
  if (ms === undefined) return [invalidValue(path, value, "must be a duration such as 30s")];
  if (ms > 0 && ms <= maxMs) return [];
  return [invalidValue(path, value, maxMs === Infinity ? "must be > 0s" : `must be > 0s and <= ${maxMs / 1000}s`)];
}

function choiceProblems(value: string | undefined, path: string, choices: readonly string[]): readonly FieldError[] {
  if (!value) return [required(path)];
  return choices.includes(value) ? [] : [notSupported(path, value, choices)];
}

function connectionProblems(
  { type, kubeConfigFile = "" }: Partial<WebhookConfiguration["connectionInfo"]>,
  path: string,
): readonly FieldError[] {
  // As upstream, `InClusterConfig` is only for API servers other than the cluster's own.
  const problems = choiceProblems(type, `${path}.type`, ["KubeConfigFile"]);
  if (problems.length > 0) return problems;
  if (kubeConfigFile === "") return [required(`${path}.kubeConfigFile`)];
  const isAbsolute = kubeConfigFile.startsWith("/");
  return isAbsolute ? [] : [invalidValue(`${path}.kubeConfigFile`, kubeConfigFile, "must be an absolute path")];
}

function conditionProblems(
  conditions: readonly { readonly expression?: string }[],
  path: string,
): readonly FieldError[] {
  if (conditions.length > conditionsMax) return [tooMany(path, conditions.length, conditionsMax)];
  const texts = conditions.map(({ expression = "" }) => expression);
  return texts.flatMap((expression, index) => {
    const at = `${path}[${index}].expression`;
    if (expression.trim() === "") return [required(at)];
    if (texts.indexOf(expression) < index) return [duplicate(at, expression)];
    const [{ problem } = {}] = compileMatchConditions([{ name: "", expression }], matchConditionCelEnvironment);
    return problem === undefined ? [] : [invalidValue(at, expression, problem)];
  });
}
