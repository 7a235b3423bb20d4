/**
 * RouteAnnotations: tells the writer of an Ingress or a route which annotations kubun refuses or ignores, and that a class has no
 * controller. It refuses settings of the HTTP proxy that cannot be read.
 */
import { type AnnotationVerdict, invalid, invalidValue } from "#api/index.ts";
import {
  annotationsOfIngress,
  annotationsOfRoute,
  classNameOf,
  isServed,
  ownClassName,
  readSettings,
  verdictMessage,
} from "#api/routing/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import { type AdmissionPlugin, type AdmissionRequest, forResource, type PluginContext } from "../plugin.ts";
import { routingResources } from "./ingress-hosts.ts";

const { ingresses, httproutes, grpcroutes, tlsroutes } = routingResources;
const ingressClasses = { ...ingresses, resource: "ingressclasses" };

export function routeAnnotations({ get }: PluginContext): AdmissionPlugin {
  const classes = { get: (name: string) => get(ingressClasses, { namespace: "", name }) as IngressClass | undefined };
  const matchers = [ingresses, ingressClasses, httproutes, grpcroutes, tlsroutes].map((each) => forResource(each));
  return {
    name: "RouteAnnotations",
    operations: ["CREATE", "UPDATE"],
    matches: (request) => matchers.some((matches) => matches(request)),
    validate(request) {
      const { definition, warn } = request;
      if (definition.plural === ingressClasses.resource) return checkSettings(request);
      // The verdicts are remembered for each object, and this one may still change.
      const object = { ...request.object! };
      if (definition.plural !== ingresses.resource) return warnOf(annotationsOfRoute(object).verdicts, warn);
      const ingress = object as Ingress;
      if (isServed(ingress, classes)) return warnOf(annotationsOfIngress(ingress).verdicts, warn);
      const name = classNameOf(ingress);
      if (name === undefined || classes.get(name) !== undefined || classes.get(ownClassName) === undefined) return;
      const remedy = `kubectl annotate ingressclass ${ownClassName} kubun.dev/also-serves=${name}`;
      warn(`there is no IngressClass ${name}, so no controller serves this Ingress; "${remedy}" lets kubun serve it`);
    },
  };
}

function warnOf(verdicts: readonly AnnotationVerdict[], warn: AdmissionRequest["warn"]): void {
  for (const each of verdicts) if (each.outcome !== "honoured") warn(verdictMessage(each));
}

function checkSettings({ name, object, warn }: AdmissionRequest): void {
  const { verdicts } = readSettings(object as IngressClass);
  if (name !== ownClassName) {
    const why = `only the IngressClass ${ownClassName} has the settings of the proxy`;
    const own = verdicts.filter((each) => each.name.startsWith("kubun.dev/"));
    return warnOf(
      own.map((each) => ({ ...each, outcome: "ignored", why })),
      warn,
    );
  }
  const errors = verdicts
    .filter(({ outcome }) => outcome === "refused")
    .map(({ name: key, why = "" }) =>
      invalidValue(`metadata.annotations[${key}]`, object!.metadata.annotations![key], why),
    );
  if (errors.length > 0) throw invalid({ group: ingressClasses.group, kind: "IngressClass", name }, errors);
  warnOf(verdicts, warn);
}
