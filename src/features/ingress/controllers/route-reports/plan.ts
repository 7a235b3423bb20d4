/** Computes the RouteReport of each Ingress, Gateway and route. Pure. */
import { type Draft, fnv1a32, keyOf, type KubeObject } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { Gateway, GatewayRoute } from "../../api/kinds/gateway-api.ts";
import type { ReportedProblem, RouteReport } from "../../api/kinds/route-report.ts";
import {
  noGlobalAuthMessage,
  proxySettingsOf,
  annotationsOfIngress,
  annotationsOfRoute,
  ingressClassNameOf,
  type DataReference,
  type GatewayObjects,
  isManagedIngress,
  isManagedGateway,
  memoizeByObject,
  portHoldersOf,
  portTakenMessage,
  formatDataReference,
  findGatewayService,
  routeDataReferencesOf,
  ingressDataReferencesOf,
  type RoutingPlan,
  annotationSupportMessage,
} from "../../api/routing/index.ts";
import { conditionProblemsOf } from "../gateway/status.ts";

export interface RouteReportInput {
  readonly ingresses: readonly Ingress[];
  readonly classes: { get(name: string): IngressClass | undefined };
  readonly gateways: GatewayObjects | undefined;
  readonly services: { list(): Iterable<Service>; get(key: string): Service | undefined };
  readonly plan: RoutingPlan;
  /** Ingresses are served on these ports. */
  readonly webPorts: readonly number[];
  readonly problemOfData: (reference: DataReference) => string | undefined;
  readonly nowMs: number;
}

export interface RouteReportSubject {
  readonly object: KubeObject;
  readonly apiVersion: string;
  /** The problems have no `startTime` yet. */
  readonly spec: RouteReport["spec"];
}

/** Time allowed for another controller to assign an address to an Ingress in its class. */
export const otherIngressClassGraceMs = 60_000;
/** These limits bound a report's size, however many rules and annotations its object has. */
const entriesMax = 50;
const textLengthMax = 500;

/** Returns the Secrets and ConfigMaps without which a route returns 503. */
export function requiredDataReferences(object: KubeObject, kind: string): readonly DataReference[] {
  if (kind !== "Ingress") return routeDataReferencesOf({ filters: annotationsOfRoute(object).filters, backends: [] });
  return ingressDataReferencesOf(object as Ingress).filter(({ use }) => use !== "certificate");
}

/** Returns the objects that need a report. */
export function planRouteReports(input: RouteReportInput): readonly RouteReportSubject[] {
  const takers = portHoldersOf(input.services.list());
  return [...ofIngresses(input, takers), ...ofGateways(input, takers)]
    .filter(({ spec }) => spec.problems?.length || spec.annotations?.length)
    .map(({ spec: { problems = [], annotations = [], ...spec }, ...subject }) => ({
      ...subject,
      spec: {
        ...spec,
        problems: problems.slice(0, entriesMax).map((each) => ({
          ...each,
          message: each.message.slice(0, textLengthMax),
          subject: each.subject?.slice(0, textLengthMax) ?? "",
        })),
        annotations: annotations
          .toSorted((a, b) => Number(a.outcome === "honored") - Number(b.outcome === "honored"))
          .slice(0, entriesMax),
      },
    }));
}

function ofIngresses(input: RouteReportInput, takers: ReadonlyMap<number, string>): readonly RouteReportSubject[] {
  const ofRules = Map.groupBy(input.plan.ingresses.problems, ({ key }) => key);
  return input.ingresses.map((ingress) => {
    const common = { kind: "Ingress", name: ingress.metadata.name };
    const subject = { object: ingress, apiVersion: "networking.k8s.io/v1" };
    if (!isManagedIngress(ingress, input.classes))
      return { ...subject, spec: { ...common, problems: problemsOfClass(ingress, input) } };
    const problems = [
      ...problemsOfAnnotations(ingress, "Ingress", input),
      ...(ofRules.get(keyOf(ingress)) ?? []).map(({ reason, message, subject }) => ({ reason, message, subject })),
      ...problemsOfPorts(input.webPorts, takers),
    ];
    return { ...subject, spec: { ...common, problems, annotations: annotationsOfIngress(ingress).verdicts } };
  });
}

function ofGateways(input: RouteReportInput, takers: ReadonlyMap<number, string>): readonly RouteReportSubject[] {
  const { gateways: objects, plan, services } = input;
  if (objects === undefined) return [];
  const subject = (kind: string, object: KubeObject, more: Partial<RouteReport["spec"]>): RouteReportSubject => ({
    object,
    apiVersion: `${gatewayGroup}/v1`,
    spec: { kind, name: object.metadata.name!, ...more },
  });
  const sharedPortsOf = (gateway: Gateway) => {
    if (findGatewayService(gateway, services)) return [];
    const balanced = plan.gateways?.gateways.find((each) => each.gateway === gateway)?.balancedPorts ?? [];
    return gateway.spec.listeners.map(({ port }) => port).filter((port) => !balanced.includes(port));
  };
  return [
    ...[...objects.gateways.list()]
      .filter((each) => isManagedGateway(each, objects.classes))
      .map((each) =>
        subject("Gateway", each, {
          problems: [...conditionProblemsOf(each).values(), ...problemsOfPorts(sharedPortsOf(each), takers)],
        }),
      ),
    ...(plan.gateways?.routes ?? [])
      .filter(({ route, parents }) => parents.length > 0 && mayNeedReport(route))
      .map(({ kind, route }) => {
        const own = problemsOfAnnotations(route, kind, input);
        const others = [...conditionProblemsOf(route).values()].filter(
          ({ message }) => !own.some((each) => message.endsWith(each.message)),
        );
        return subject(kind, route, { problems: [...own, ...others], annotations: annotationsOfRoute(route).verdicts });
      }),
    ...[...objects.tlsPolicies.list()].map((each) =>
      subject("BackendTLSPolicy", each, { problems: [...conditionProblemsOf(each).values()] }),
    ),
  ];
}

export const hasProxyAnnotations = (route: GatewayRoute): boolean => annotationsOfRoute(route).verdicts.length > 0;

const mayNeedReport = memoizeByObject(
  (route: GatewayRoute) => hasProxyAnnotations(route) || conditionProblemsOf(route).size > 0,
);

function problemsOfAnnotations(
  object: KubeObject,
  kind: string,
  { problemOfData, classes }: RouteReportInput,
): readonly ReportedProblem[] {
  const { verdicts, filters } =
    kind === "Ingress" ? annotationsOfIngress(object as Ingress) : annotationsOfRoute(object);
  const lacksLogin = filters.access?.needsGlobalAuth && !proxySettingsOf(classes).globalAuth;
  const unusable = new Map(
    requiredDataReferences(object, kind).map((each) => [formatDataReference(each), problemOfData(each)]),
  );
  return [
    ...(lacksLogin ? [{ reason: "AnnotationRefused", subject: "global-auth-url", message: noGlobalAuthMessage }] : []),
    ...verdicts
      .filter(({ outcome }) => outcome === "refused")
      .map((each) => ({ reason: "AnnotationRefused", subject: each.name, message: annotationSupportMessage(each) })),
    ...[...unusable].flatMap(([subject, why]) =>
      why === undefined
        ? []
        : {
            reason: "DataUnusable",
            subject,
            message: `the routes return 503, because the ${subject} cannot be used: ${why}`,
          },
    ),
  ];
}

function problemsOfClass(ingress: Ingress, { classes, nowMs }: RouteReportInput): readonly ReportedProblem[] {
  if (ingress.status?.loadBalancer?.ingress?.length) return [];
  const subject = ingressClassNameOf(ingress);
  if (subject === undefined)
    return [{ reason: "ClassMissing", message: "it specifies no class, and a default class applies only on creation" }];
  const controller = classes.get(subject)?.spec?.controller;
  if (controller === undefined)
    return [{ reason: "ClassUnserved", subject, message: `there is no IngressClass ${subject}` }];
  if (Date.parse(ingress.metadata.creationTimestamp ?? "") + otherIngressClassGraceMs > nowMs) return [];
  return [
    {
      reason: "AddressMissing",
      subject,
      message: `the controller ${controller} of the class ${subject} has not assigned it an address`,
    },
  ];
}

const problemsOfPorts = (ports: readonly number[], takers: ReadonlyMap<number, string>): readonly ReportedProblem[] =>
  [...new Set(ports)].flatMap((port) => {
    const subject = takers.get(port);
    return subject === undefined
      ? []
      : {
          reason: "PortTaken",
          subject,
          message: portTakenMessage(port, subject),
        };
  });

export function routeReportNameOf({ kind, name }: RouteReport["spec"]): string {
  const full = `${kind.toLowerCase()}-${name}`;
  return full.length <= 253 ? full : `${full.slice(0, 240).replace(/[-.]+$/, "")}-${fnv1a32(full).toString(16)}`;
}

/** Problems that were already in `before` keep their `startTime`. */
export function routeReportOf(
  { object, apiVersion, spec }: RouteReportSubject,
  before: RouteReport | undefined,
  now: string,
): Draft<RouteReport> {
  const { namespace, name = "", uid = "" } = object.metadata;
  const sinceOf = ({ message }: ReportedProblem) =>
    before?.spec.problems?.find((each) => each.message === message)?.startTime;
  return {
    ...before,
    metadata: {
      ...before?.metadata,
      namespace,
      name: routeReportNameOf(spec),
      ownerReferences: [{ apiVersion, kind: spec.kind, name, uid }],
    },
    spec: { ...spec, problems: (spec.problems ?? []).map((each) => ({ ...each, startTime: sinceOf(each) ?? now })) },
  };
}

/** Returns the warnings that are new in `next`, except those for which another controller records an Event. */
export function newWarnings(
  before: Draft<RouteReport> | undefined,
  next: Draft<RouteReport>,
): readonly Pick<ReportedProblem, "reason" | "message">[] {
  const warningsOf = ({ spec: { kind, problems = [], annotations = [] } }: Draft<RouteReport>) => [
    ...problems.filter(({ reason }) => kind === "Ingress" || reason === "DataUnusable" || reason === "PortTaken"),
    ...annotations.flatMap((each) =>
      each.outcome === "ignored" ? { reason: "AnnotationIgnored", message: annotationSupportMessage(each) } : [],
    ),
  ];
  const isSameObject = before?.metadata.ownerReferences?.[0]?.uid === next.metadata.ownerReferences?.[0]?.uid;
  const known = new Set(before && isSameObject ? warningsOf(before).map(({ message }) => message) : []);
  return warningsOf(next).flatMap(({ reason, message }) => (known.has(message) ? [] : { reason, message }));
}
