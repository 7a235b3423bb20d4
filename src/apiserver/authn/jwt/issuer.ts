/** The schema and validation of a `jwt` entry in an AuthenticationConfiguration. Pure. */
import {
  checkDns1123Subdomain,
  checkHttpPath,
  duplicate,
  type FieldError,
  invalidValue,
  required,
} from "#api/index.ts";
import {
  type CelType,
  type CelEnvironment,
  boolType,
  dynType,
  kubernetesFunctions,
  listType,
  mapType,
  objectType,
  stringType,
} from "#api/cel/index.ts";
import type { JSONSchemaProps as Schema } from "#api/types/apiextensions.v1.ts";
import { compileExpression, type CompiledExpression } from "#api/policies/index.ts";

export interface JwtIssuer {
  readonly issuer: {
    readonly url: string;
    readonly discoveryURL?: string;
    /** In PEM format. Defaults to the system CAs. */
    readonly certificateAuthority?: string;
    readonly audiences: readonly string[];
    readonly audienceMatchPolicy?: string;
  };
  readonly claimValidationRules?: readonly {
    readonly claim?: string;
    readonly requiredValue?: string;
    readonly expression?: string;
    readonly message?: string;
  }[];
  readonly claimMappings: {
    readonly username: ClaimOrExpression;
    readonly groups?: ClaimOrExpression;
    readonly uid?: Omit<ClaimOrExpression, "prefix">;
    readonly extra?: readonly { readonly key: string; readonly valueExpression: string }[];
  };
  readonly userValidationRules?: readonly { readonly expression: string; readonly message?: string }[];
}

interface ClaimOrExpression {
  readonly claim?: string;
  readonly prefix?: string;
  readonly expression?: string;
}

const text = { type: "string" } as const;
const list = (items: Schema) => ({ type: "array", items }) as const;
const fields = (properties: Readonly<Record<string, Schema>>) => ({ type: "object", properties }) as const;
const claimOrExpression = { claim: text, expression: text };

export const issuerSchema: Schema = {
  type: "object",
  required: ["issuer", "claimMappings"],
  properties: {
    issuer: fields({
      url: text,
      discoveryURL: text,
      certificateAuthority: text,
      audiences: list(text),
      audienceMatchPolicy: text,
    }),
    claimValidationRules: list(fields({ ...claimOrExpression, requiredValue: text, message: text })),
    claimMappings: fields({
      username: fields({ ...claimOrExpression, prefix: text }),
      groups: fields({ ...claimOrExpression, prefix: text }),
      uid: fields(claimOrExpression),
      extra: list(fields({ key: text, valueExpression: text })),
    }),
    userValidationRules: list(fields({ expression: text, message: text })),
  },
};

const strings = listType(stringType);
const functions = kubernetesFunctions;
export const userInfoCelType = objectType("kubernetes.UserInfo", {
  username: stringType,
  uid: stringType,
  groups: strings,
  extra: mapType(stringType, strings),
});
export const jwtClaimsCelType = mapType(stringType, dynType);
const onClaims: CelEnvironment = { variables: { claims: jwtClaimsCelType }, functions };
const onUser: CelEnvironment = { variables: { user: userInfoCelType }, functions };

export const compileClaimsExpression = (text: string, ...returns: readonly CelType[]): CompiledExpression =>
  compileExpression(text, onClaims, returns);
export const compileUserExpression = (text: string): CompiledExpression => compileExpression(text, onUser, [boolType]);

/** `foreign` lists the issuers that the file must not use, namely the ServiceAccount issuer. */
export function issuerProblems(
  { issuer, claimValidationRules = [], claimMappings, userValidationRules = [] }: Partial<JwtIssuer>,
  path: string,
  foreign: readonly string[],
): readonly FieldError[] {
  return [
    ...connectionProblems(issuer ?? {}, `${path}.issuer`, foreign),
    ...ruleProblems(claimValidationRules, `${path}.claimValidationRules`),
    ...mappingProblems(claimMappings ?? {}, `${path}.claimMappings`, claimValidationRules),
    ...userRuleProblems(userValidationRules, `${path}.userValidationRules`),
  ];
}

function connectionProblems(
  {
    url = "",
    discoveryURL,
    certificateAuthority,
    audiences = [],
    audienceMatchPolicy = "",
  }: Partial<JwtIssuer["issuer"]>,
  path: string,
  foreign: readonly string[],
): readonly FieldError[] {
  const withoutSlash = (text: string) => text.replace(/\/+$/, "");
  const isSame = discoveryURL !== undefined && withoutSlash(discoveryURL) === withoutSlash(url);
  const overlap = `URL must not overlap with disallowed issuers: [${foreign.join(" ")}]`;
  const isPem = /-----BEGIN CERTIFICATE-----[\s\S]+-----END CERTIFICATE-----/.test(certificateAuthority || "");
  return [
    ...(url === "" ? [required(`${path}.url`)] : urlProblems(url, `${path}.url`)),
    ...(foreign.includes(url) ? [invalidValue(`${path}.url`, url, overlap)] : []),
    ...(isSame ? [invalidValue(`${path}.discoveryURL`, discoveryURL, "discoveryURL must be different from URL")] : []),
    ...(discoveryURL ? urlProblems(discoveryURL, `${path}.discoveryURL`) : []),
    ...(certificateAuthority && !isPem
      ? [
          invalidValue(
            `${path}.certificateAuthority`,
            "<omitted>",
            "data does not contain any valid RSA or ECDSA certificates",
          ),
        ]
      : []),
    ...(audiences.length === 0 ? [required(`${path}.audiences`, `at least one ${path}.audiences is required`)] : []),
    ...audiences.flatMap((audience, index) => (audience === "" ? [required(`${path}.audiences[${index}]`)] : [])),
    ...duplicateValueErrors(audiences, (index) => `${path}.audiences[${index}]`),
    ...policyProblems(audiences.length, audienceMatchPolicy, `${path}.audienceMatchPolicy`),
  ];
}

function urlProblems(text: string, path: string): readonly FieldError[] {
  if (!URL.canParse(text)) return [invalidValue(path, text, "the URL is not valid")];
  const { protocol, username, password, search, hash } = new URL(text);
  const problems = [
    protocol !== "https:" && "URL scheme must be https",
    username + password !== "" && "URL must not contain a username or password",
    search !== "" && "URL must not contain a query",
    hash !== "" && "URL must not contain a fragment",
  ];
  return problems.flatMap((why) => (why === false ? [] : [invalidValue(path, text, why)]));
}

function policyProblems(audiences: number, policy: string, path: string): readonly FieldError[] {
  if (policy === "MatchAny" || audiences === 0 || (audiences === 1 && policy === "")) return [];
  const why =
    audiences === 1 ? "must be empty or MatchAny for single audience" : "must be MatchAny for multiple audiences";
  return [invalidValue(path, policy, `audienceMatchPolicy ${why}`)];
}

function ruleProblems(rules: JwtIssuer["claimValidationRules"] & object, path: string): readonly FieldError[] {
  const each = rules.flatMap(({ claim, requiredValue, expression, message }, index) => {
    const at = `${path}[${index}]`;
    if (claim && expression) return [invalidValue(at, claim, "claim and expression can't both be set")];
    if (claim) {
      return message ? [invalidValue(`${at}.message`, message, "may not be specified when claim is set")] : [];
    }
    if (!expression) return [required(at, "claim or expression is required")];
    const why = "may not be specified when expression is set";
    return [
      ...(requiredValue ? [invalidValue(`${at}.requiredValue`, requiredValue, why)] : []),
      ...expressionProblems(compileClaimsExpression(expression, boolType), `${at}.expression`),
    ];
  });
  const texts = (field: "claim" | "expression") =>
    duplicateValueErrors(
      rules.map((rule) => rule[field] ?? ""),
      (index) => `${path}[${index}].${field}`,
    );
  return [...each, ...texts("claim"), ...texts("expression")];
}

function mappingProblems(
  { username = {}, groups = {}, uid = {}, extra = [] }: Partial<JwtIssuer["claimMappings"]>,
  path: string,
  rules: JwtIssuer["claimValidationRules"] & object,
): readonly FieldError[] {
  const isMissing = !username.claim && !username.expression;
  const later = [...extra.map(({ valueExpression }) => valueExpression), ...rules.map(({ expression }) => expression)];
  const verifies = [username.expression, ...later].some((text) =>
    /\bclaims\s*\.\s*\??\s*email_verified\b/.test(text ?? ""),
  );
  const isUnverified = /\bclaims\s*\.\s*\??\s*email\b/.test(username.expression ?? "") && !verifies;
  const unverified =
    "claims.email_verified must be used in claimMappings.username.expression or claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email is used in claimMappings.username.expression";
  return [
    ...(isMissing ? [required(`${path}.username`, "claim or expression is required")] : []),
    ...prefixedProblems(username, `${path}.username`),
    ...prefixedProblems(groups, `${path}.groups`),
    ...sourceProblems(uid, `${path}.uid`),
    ...extra.flatMap((each, index) => extraProblems(each, `${path}.extra[${index}]`)),
    ...duplicateValueErrors(
      extra.map(({ key }) => key),
      (index) => `${path}.extra[${index}].key`,
    ),
    ...(isUnverified ? [invalidValue(`${path}.username.expression`, username.expression, unverified)] : []),
  ];
}

function prefixedProblems(source: ClaimOrExpression, path: string): readonly FieldError[] {
  const { claim, expression, prefix } = source;
  const at = `${path}.prefix`;
  const whyNeeded = "prefix is required when claim is set. It can be set to an empty string to disable prefixing";
  return [
    ...sourceProblems(source, path),
    ...(claim && !expression && prefix === undefined ? [required(at, whyNeeded)] : []),
    ...(expression && !claim && prefix !== undefined
      ? [invalidValue(at, prefix, "may not be specified when expression is set")]
      : []),
  ];
}

function sourceProblems({ claim, expression }: ClaimOrExpression, path: string): readonly FieldError[] {
  if (!expression) return [];
  if (claim) return [invalidValue(path, "", "claim and expression can't both be set")];
  return expressionProblems(compileClaimsExpression(expression), `${path}.expression`);
}

function extraProblems(
  { key = "", valueExpression = "" }: { readonly key?: string; readonly valueExpression?: string },
  path: string,
): readonly FieldError[] {
  const [domain = "", ...rest] = key.split("/");
  const isReserved = /(^|\.)(kubernetes|k8s)\.io$/.test(domain);
  const problems = [
    ...(key !== "" && (rest.length === 0 || rest.join("/") === "")
      ? ['must be a domain-prefixed path (such as "acme.io/foo")']
      : [...checkDns1123Subdomain(domain), ...checkHttpPath(rest.join("/"))]),
    ...(key === key.toLowerCase() ? [] : ["must be lowercase"]),
    ...(isReserved ? ["k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use"] : []),
  ];
  return [
    ...(key === "" ? [required(`${path}.key`)] : problems.map((why) => invalidValue(`${path}.key`, key, why))),
    ...(valueExpression === ""
      ? [required(`${path}.valueExpression`)]
      : expressionProblems(compileClaimsExpression(valueExpression), `${path}.valueExpression`)),
  ];
}

function userRuleProblems(rules: readonly { readonly expression?: string }[], path: string): readonly FieldError[] {
  const texts = rules.map(({ expression = "" }) => expression);
  const at = (index: number) => `${path}[${index}].expression`;
  const each = texts.flatMap((text, index) =>
    text === "" ? [required(at(index))] : expressionProblems(compileUserExpression(text), at(index)),
  );
  return [...each, ...duplicateValueErrors(texts, at)];
}

const expressionProblems = ({ text, problem }: CompiledExpression, path: string): readonly FieldError[] =>
  problem === undefined ? [] : [invalidValue(path, text, problem)];

/** Returns an error for each text that repeats an earlier one. Empty texts do not count. */
export const duplicateValueErrors = (
  texts: readonly string[],
  path: (index: number) => string,
): readonly FieldError[] =>
  texts.flatMap((text, index) => (text !== "" && texts.indexOf(text) < index ? [duplicate(path(index), text)] : []));
