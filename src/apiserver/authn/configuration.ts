/** AuthenticationConfiguration (apiserver.config.k8s.io/v1), the file of `--authentication-config`. Pure. */
import { type FieldError, invalidValue, tooMany } from "#api/index.ts";
import { configurationKind } from "#api/crd/index.ts";
import { duplicateValueErrors, issuerProblems, issuerSchema, type JwtIssuer } from "./jwt/issuer.ts";

export interface AuthenticationConfiguration {
  readonly jwt?: readonly JwtIssuer[];
  /** If unset, `--anonymous-auth` applies. */
  readonly anonymous?: AnonymousAccess;
}

export interface AnonymousAccess {
  readonly enabled: boolean;
  /** Only these paths allow anonymous requests. An empty list allows all paths. */
  readonly conditions?: readonly { readonly path: string }[];
}

const issuersMax = 64;

/** `foreign` lists the issuers that the file must not use, namely the ServiceAccount issuer. */
export const authenticationConfiguration = (foreign: readonly string[]) =>
  configurationKind<AuthenticationConfiguration>({
    group: "apiserver.config.k8s.io",
    versions: ["v1", "v1beta1", "v1alpha1"],
    kind: "AuthenticationConfiguration",
    schema: {
      type: "object",
      properties: {
        jwt: { type: "array", items: issuerSchema },
        anonymous: {
          type: "object",
          required: ["enabled"],
          properties: {
            enabled: { type: "boolean" },
            conditions: {
              type: "array",
              items: { type: "object", required: ["path"], properties: { path: { type: "string" } } },
            },
          },
        },
      },
    },
    validate: (configuration) => authenticationProblems(configuration, foreign),
  });

export function authenticationProblems(
  { jwt = [], anonymous }: AuthenticationConfiguration,
  foreign: readonly string[],
): readonly FieldError[] {
  if (jwt.length > issuersMax) return [tooMany("jwt", jwt.length, issuersMax)];
  const urls = (field: "url" | "discoveryURL") =>
    duplicateValueErrors(
      jwt.map(({ issuer }) => issuer[field] ?? ""),
      (index) => `jwt[${index}].issuer.${field}`,
    );
  const conditions = anonymous?.conditions ?? [];
  const isOff = anonymous?.enabled === false && conditions.length > 0;
  const whyOn = "enabled should be set to true when conditions are defined";
  return [
    ...jwt.flatMap((each, index) => issuerProblems(each, `jwt[${index}]`, foreign)),
    ...urls("url"),
    ...urls("discoveryURL"),
    ...(isOff ? [invalidValue("anonymous.conditions", conditions, whyOn)] : []),
  ];
}
