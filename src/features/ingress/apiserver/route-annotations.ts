/**
 * The RouteAnnotations admission plugin. It warns about refused or ignored annotations, paths that are not served, and
 * classes without a controller. It rejects invalid HTTP proxy settings.
 */
import { invalid, invalidValue, keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { type AdmissionPlugin, type AdmissionRequest, forResource, type PluginContext } from "#apiserver/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { AnnotationSupport } from "../api/kinds/route-report.ts";
import {
  noGlobalAuthMessage,
  proxySettingsOf,
  annotationsOfIngress,
  annotationsOfRoute,
  ingressClassNameOf,
  isManagedIngress,
  planRouting,
  portHoldersOf,
  portTakenMessage,
  readProxySettings,
  annotationSupportMessage,
} from "../api/routing/index.ts";
import { routingResources } from "./ingress-hosts.ts";

const { ingresses, httproutes, grpcroutes, tlsroutes } = routingResources;
const ingressClasses = { ...ingresses, resource: "ingressclasses" };
/**
 * Maximum number of other Ingresses whose paths are compiled per admission request. The RouteReport controller
 * considers all Ingresses.
 */
const neighboursMax = 10;

export function routeAnnotations({ get, list, webPorts = [80, 443] }: PluginContext): AdmissionPlugin {
  const classes = { get: (name: string) => get(ingressClasses, { namespace: "", name }) as IngressClass | undefined };
  const matchers = [ingresses, ingressClasses, httproutes, grpcroutes, tlsroutes].map((each) => forResource(each));
  return {
    name: "RouteAnnotations",
    operations: ["CREATE", "UPDATE"],
    matches: (request) => matchers.some((matches) => matches(request)),
    validate(request) {
      const { definition, warn } = request;
      const services = () => list({ group: "", resource: "services" }, "") as readonly Service[];
      if (definition.plural === ingressClasses.resource) return checkSettings(request, services());
      // Copy the object, because results are cached by identity and this object may still be mutated.
      const object = { ...request.object! };
      if (definition.plural !== ingresses.resource) return warnOf(annotationsOfRoute(object).verdicts, warn);
      const ingress = object as Ingress;
      if (isManagedIngress(ingress, classes)) {
        const others = (list(ingresses, ingress.metadata.namespace) as readonly Ingress[]).filter((each) =>
          isManagedIngress(each, classes),
        );
        warnOfPaths(ingress, others, warn);
        warnOfPorts(webPorts, services(), warn);
        if (annotationsOfIngress(ingress).filters.access?.needsGlobalAuth && !proxySettingsOf(classes).globalAuth)
          warn(noGlobalAuthMessage);
        return warnOf(annotationsOfIngress(ingress).verdicts, warn);
      }
      const name = ingressClassNameOf(ingress);
      if (name === undefined || classes.get(name) !== undefined || classes.get(builtInIngressClassName) === undefined)
        return;
      const remedy = `kubectl annotate ingressclass ${builtInIngressClassName} kubun.dev/class-aliases=${shellQuoteIfNeeded(name)}`;
      warn(
        `there is no IngressClass ${name}, so no controller serves this Ingress; to let kubun serve it, run "${remedy}"`,
      );
    },
  };
}

/** Only Ingresses that share a host with this one can affect its paths. */
function warnOfPaths(ingress: Ingress, ofNamespace: readonly Ingress[], warn: AdmissionRequest["warn"]): void {
  const hostsOf = ({ spec }: Ingress) => (spec?.rules ?? []).map(({ host }) => host);
  const hosts = new Set(hostsOf(ingress));
  const key = keyOf(ingress);
  const others = ofNamespace.filter((each) => keyOf(each) !== key && hostsOf(each).some((host) => hosts.has(host)));
  const { problems } = planRouting([...others.slice(0, neighboursMax), ingress], undefined).ingresses;
  for (const each of problems)
    if (each.key === key && /^(InvalidPath|PathConflict)$/.test(each.reason)) warn(each.message);
}

function warnOfPorts(ports: readonly number[], services: readonly Service[], warn: AdmissionRequest["warn"]): void {
  const remedy = "its owner or an administrator can move it to another port, or behind an Ingress";
  for (const [port, service] of portHoldersOf(services))
    if (ports.includes(port)) warn(`${portTakenMessage(port, service)}, so this Ingress gets none; ${remedy}`);
}

function warnOf(verdicts: readonly AnnotationSupport[], warn: AdmissionRequest["warn"]): void {
  for (const each of verdicts) if (each.outcome !== "honored") warn(annotationSupportMessage(each));
}

function checkSettings({ name, object, warn }: AdmissionRequest, services: readonly Service[]): void {
  const { verdicts } = readProxySettings(object as IngressClass);
  if (name !== builtInIngressClassName) {
    const message = `proxy settings are read only from the IngressClass ${builtInIngressClassName}`;
    const own = verdicts.filter((each) => each.name.startsWith("kubun.dev/"));
    return warnOf(
      own.map((each) => ({ ...each, outcome: "ignored", message })),
      warn,
    );
  }
  const errors = verdicts
    .filter(({ outcome }) => outcome === "refused")
    .map(({ name: key, message = "" }) =>
      invalidValue(`metadata.annotations[${key}]`, object!.metadata.annotations![key], message),
    );
  if (errors.length > 0) throw invalid({ group: ingressClasses.group, kind: "IngressClass", name }, errors);
  warnOf(verdicts, warn);
  warnOfLoginService(URL.parse(object!.metadata.annotations?.["kubun.dev/global-auth-url"] ?? ""), services, warn);
}

/** A Compose service has several Services, and only one of them has the port. */
function warnOfLoginService(url: URL | null, services: readonly Service[], warn: AdmissionRequest["warn"]): void {
  const [, name, namespace] = /^([^.]+)\.([^.]+)\.svc(\.|$)/.exec(url?.hostname ?? "") ?? [];
  if (url === null || name === undefined) return;
  const wanted = `${name}.${namespace}.svc:${url.port || (url.protocol === "https:" ? 443 : 80)}`;
  const known = services
    .filter(({ metadata }) => metadata.namespace === namespace)
    .flatMap(({ metadata, spec }) =>
      (spec?.ports ?? []).map(({ port }) => `${metadata.name}.${namespace}.svc:${port}`),
    );
  if (!known.includes(wanted))
    warn(`there is no Service ${wanted}, so logins fail; the namespace has ${known.slice(0, 10).join(", ") || "none"}`);
}
