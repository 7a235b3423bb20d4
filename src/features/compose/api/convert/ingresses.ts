/** Turns a service's paths into Ingresses, and the Secrets that they need. */
import { encodeSecretText } from "#api/application/index.ts";
import type { KubeObject, Manifest } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { equalJson, mapValues } from "#lib/base/index.ts";
import type { StringMapping } from "../model.ts";
import { shortHash, toDnsLabel } from "../names.ts";
import { omitEmptyFields, type ServiceContext, serviceMetadata } from "./context.ts";
import { type LabelForwardAuth, nginxPrefix } from "./proxy-labels.ts";
import type { IngressPath } from "./route-table.ts";

/** The suffix of the Service that the routes lead to. */
export const httpSuffix = "-http";

/**
 * Annotations apply to a whole Ingress, so paths share one only if their settings agree. Its name does not depend on the
 * settings. Changing them is then a single update, with no moment in which a less protected path receives the requests.
 */
export function ingressesOf(context: ServiceContext, paths: readonly IngressPath[]): readonly KubeObject[] {
  const ownSuffixOf = ({ host, path, isExact = false }: IngressPath) => `-${shortHash([host, path, isExact])}`;
  const wished = Map.groupBy(paths, (each) => {
    const { protections, users, forwardAuth, headers } = each;
    const hasProtection = Object.keys(omitEmptyFields({ protections, users, forwardAuth, headers })).length > 0;
    return each.suffix ?? (hasProtection ? ownSuffixOf(each) : "");
  });
  const groups = [...wished].flatMap(([suffix, group]) => {
    const settings = new Map(group.map((each) => [each, settingsOf(each)]));
    const agree = group.every((each) => equalJson(settings.get(each), settings.get(group[0]!)));
    return [...Map.groupBy(group, (each) => (agree || equalJson(settings.get(each), {}) ? suffix : ownSuffixOf(each)))];
  });
  return groups.flatMap(([suffix, group]) => ingressOf(context, suffix, group));
}

function settingsOf({ path, protections, options, users, forwardAuth, headers, ...rest }: IngressPath) {
  const stripped = rest.strippedPrefixes?.find((each) => path.startsWith(each));
  const remainder = path.slice(stripped?.length ?? 0).replace(/^\/?/, "/");
  const replacement = `${rest.addedPrefix ?? ""}${remainder}`;
  const rewrite = omitEmptyFields({
    "kubun.dev/rewrite-prefix": (stripped ?? rest.addedPrefix) && replacement,
    [`${nginxPrefix}x-forwarded-prefix`]: stripped,
  });
  return omitEmptyFields({ annotations: { ...options, ...rewrite, ...protections }, users, forwardAuth, headers });
}

/** `Prefix` matches whole segments. With an annotation of ingress-nginx, `ImplementationSpecific` matches the text. */
const pathTypeOf = ({ path, isExact }: IngressPath) =>
  isExact ? "Exact" : path === "/" ? "Prefix" : "ImplementationSpecific";

function ingressOf(context: ServiceContext, suffix: string, entries: readonly IngressPath[]): readonly KubeObject[] {
  const { annotations: given, users, forwardAuth, headers } = settingsOf(entries[0]!);
  const name = toDnsLabel(context.name) + httpSuffix;
  const secretOf = (type: string, texts: StringMapping): Manifest<Secret> => {
    const metadata = serviceMetadata(context, `-${type}${suffix}`);
    return { apiVersion: "v1", kind: "Secret", metadata, data: mapValues(texts, encodeSecretText) };
  };
  const usersSecret = users && secretOf(users.type === "auth-map" ? "password" : "users", users.data);
  // A request header often authenticates the proxy to the application.
  const requestHeaders = headerLinesOf(headers?.request);
  const headersSecret = requestHeaders ? secretOf("headers", { "request-headers": requestHeaders }) : undefined;
  const settings = omitEmptyFields({
    "auth-type": usersSecret && "basic",
    "auth-secret": usersSecret?.metadata.name,
    "auth-secret-type": users?.type === "auth-map" ? users.type : undefined,
    "auth-url": forwardAuth && authUrlOf(context, forwardAuth),
    "auth-response-headers": forwardAuth?.responseHeaders.join() || undefined,
    "use-regex": entries.some((each) => pathTypeOf(each) === "ImplementationSpecific") ? "false" : undefined,
  });
  const annotations = omitEmptyFields({
    ...given,
    ...Object.fromEntries(Object.entries(settings).map(([key, value]) => [nginxPrefix + key, value])),
    "kubun.dev/auth-style": forwardAuth && "traefik",
    "kubun.dev/hsts": headers?.hsts,
    "kubun.dev/request-headers-secret": headersSecret?.metadata.name,
    "kubun.dev/response-headers": headerLinesOf(headers?.response),
  }) as StringMapping;
  const rules = Array.from(
    Map.groupBy(entries, ({ host }) => host),
    ([host, own]) => ({
      host,
      http: {
        paths: own.map((each) => ({
          path: each.path,
          pathType: pathTypeOf(each),
          backend: { service: { name, port: { number: Number(each.backend.port) } } },
        })),
      },
    }),
  );
  const hosts = [...new Set(entries.filter(({ needsTls }) => needsTls).map(({ host }) => host))];
  const ingress: Manifest<Ingress> = {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: serviceMetadata(context, suffix, annotations),
    // Another controller may have the default class, and would ignore the annotations that protect the route.
    spec: { ingressClassName: builtInIngressClassName, ...(hosts.length > 0 && { tls: [{ hosts }] }), rules },
  };
  return [usersSecret, headersSecret, ingress].filter((each) => each !== undefined);
}

function authUrlOf({ target }: ServiceContext, { url, backend }: LabelForwardAuth): string {
  const result = new URL(url);
  if (backend) result.hostname = `${toDnsLabel(backend.service)}${httpSuffix}.${target.namespace}.svc`;
  return result.href;
}

const headerLinesOf = (headers: StringMapping = {}): string | undefined =>
  Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}`)
    .join("\n") || undefined;
