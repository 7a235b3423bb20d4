import { expect, test } from "bun:test";
import { authorizationConfiguration } from "./configuration.ts";

const read = (authorizers: unknown, version = "v1") =>
  authorizationConfiguration.read({
    apiVersion: `apiserver.config.k8s.io/${version}`,
    kind: "AuthorizationConfiguration",
    authorizers,
  });
const rbac = { type: "RBAC", name: "rbac" };
const hook = (changes: object = {}, name = "hook") => ({
  type: "Webhook",
  name,
  webhook: {
    timeout: "30s",
    subjectAccessReviewVersion: "v1",
    failurePolicy: "Deny",
    connectionInfo: { type: "KubeConfigFile", kubeConfigFile: "/k" },
    ...changes,
  },
});
const conditions = (...expressions: (string | undefined)[]) => ({
  matchConditionSubjectAccessReviewVersion: "v1",
  matchConditions: expressions.map((expression) => ({ expression })),
});
const manyConditions = (length: number) =>
  conditions(...Array.from({ length }, (_, index) => `request.user != '${index}'`));

test.each(["v1", "v1beta1", "v1alpha1"])(
  "%s accepts several webhooks, and caches their decisions by default",
  (version) => {
    const second = hook(
      { subjectAccessReviewVersion: "v1beta1", failurePolicy: "NoOpinion", ...manyConditions(64) },
      "second",
    );
    expect<object | undefined>(
      read([hook(), { type: "Node", name: "node" }, rbac, second], version).authorizers[0],
    ).toEqual(
      hook({
        authorizedTTL: "5m",
        unauthorizedTTL: "30s",
        cacheAuthorizedRequests: true,
        cacheUnauthorizedRequests: true,
      }),
    );
  },
);

test.each<[string, unknown]>([
  [": Required value", undefined],
  [": Required value: at least one authorization mode", []],
  ["[0].type: Required value", [{}]],
  ['[0].type: Unsupported value: "AlwaysAllow"', [{ type: "AlwaysAllow" }]],
  ['[2].type: Duplicate value: "RBAC"', [rbac, hook(), rbac]],
  ['[2].name: Duplicate value: "hook"', [rbac, hook(), hook()]],
  ["[0].name: Required value", [{ type: "RBAC" }]],
  ['[0].name: Invalid value: "A": authorizer name is invalid', [{ ...rbac, name: "A" }]],
  ['[0].webhook: Invalid value: "non-null": may only be specified when type=Webhook', [{ ...hook(), ...rbac }]],
  ["[0].webhook: Required value: required when type=Webhook", [{ type: "Webhook", name: "a" }]],
])("reports the error authorizers%s", (problem, authorizers) => {
  expect(() => read(authorizers)).toThrow(`authorizers${problem}`);
});

test.each<[string, object]>([
  ["timeout: Required value", { timeout: undefined }],
  ['timeout: Invalid value: "x": must be a duration such as 30s', { timeout: "x" }],
  ['timeout: Invalid value: "31s": must be > 0s and <= 30s', { timeout: "31s" }],
  ['authorizedTTL: Invalid value: "0s": must be > 0s', { authorizedTTL: "0s" }],
  ['unauthorizedTTL: Invalid value: "-1s": must be > 0s', { unauthorizedTTL: "-1s" }],
  ["subjectAccessReviewVersion: Required value", { subjectAccessReviewVersion: "" }],
  ['failurePolicy: Unsupported value: "Allow": supported values: "NoOpinion", "Deny"', { failurePolicy: "Allow" }],
  [
    'matchConditionSubjectAccessReviewVersion: Unsupported value: "v2": supported values: "v1"',
    { matchConditionSubjectAccessReviewVersion: "v2" },
  ],
  [
    "matchConditionSubjectAccessReviewVersion: Required value: required if match conditions are specified",
    { matchConditions: [{ expression: "true" }] },
  ],
  ["connectionInfo.type: Required value", { connectionInfo: undefined }],
  ["connectionInfo.kubeConfigFile: Required value", { connectionInfo: { type: "KubeConfigFile" } }],
  [
    'connectionInfo.kubeConfigFile: Invalid value: "k": must be an absolute path',
    { connectionInfo: { type: "KubeConfigFile", kubeConfigFile: "k" } },
  ],
  ["matchConditions: Too many: 65: must have at most 64 items", manyConditions(65)],
  ["matchConditions[0].expression: Required value", conditions(" ")],
  ["matchConditions[1].expression: Required value", conditions("true", undefined)],
  ['matchConditions[1].expression: Duplicate value: "true"', conditions("true", "true")],
  ['matchConditions[0].expression: Invalid value: "1": must evaluate to bool but got int', conditions("1")],
])("reports the webhook error %s", (problem, changes) => {
  expect(() => read([hook(changes)])).toThrow(new Error(`authorizers[0].${problem}`));
});
