/** Rules that detect problems with Ingresses, Gateways and their routes. */
import { untrustedAcmeMessage } from "../api/untrusted-acme.ts";
import { backendsOf, keyOf } from "#api/index.ts";
import {
  agentCommandFor,
  withDescribeCommand,
  namespacedUidOf,
  eventLastSeen,
  type RuleContext,
  involvedObjectIdOf,
} from "#api/problems/index.ts";
import type { Event, Service } from "#api/types/core.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { IngressFinding } from "./definitions.ts";
import type { IngressState } from "./state.ts";

export function* ingressProblems(
  { ingresses = [], services }: IngressState,
  context: RuleContext,
): Iterable<IngressFinding> {
  const byKey = new Map(services?.map((service) => [keyOf(service), service]));
  for (const ingress of ingresses) {
    const { metadata } = ingress;
    const common = withDescribeCommand("Ingress", metadata);
    if (services === undefined || !context.isOverdue(metadata.creationTimestamp)) continue;
    for (const { name: service = "", port: wanted } of backendsOf(ingress)) {
      const found = byKey.get(`${metadata.namespace}/${service}`);
      const port = wanted?.name ?? wanted?.number ?? "";
      if (!found) yield { code: "IngressServiceMissing", ...common, part: service, parameters: { service } };
      else if (!offersPort(found, port)) {
        yield { code: "IngressPortMissing", ...common, part: `${service}:${port}`, parameters: { service, port } };
      }
    }
  }
}

/** Maps RouteReport reasons to problem codes. All other reasons map to `RouteIncomplete`. */
const reportedCodes = lookupTable<IngressFinding["code"]>({
  AnnotationRefused: "RouteAnnotationRejected",
  DataUnusable: "RouteReferenceInvalid",
  HostConflict: "IngressHostConflict",
  ClassUnserved: "IngressClassWithoutController",
  AddressMissing: "IngressAddressMissing",
  ClassMissing: "IngressClassMissing",
  PortTaken: "RoutePortConflict",
});

/**
 * These reasons are reported without a grace period, because they do not go away as the rest of an application's
 * objects are created.
 */
const immediateReasons = new Set([
  "AnnotationRefused",
  "DataUnusable",
  "HostConflict",
  "ClassUnserved",
  "AddressMissing",
  "InvalidPath",
]);

export function* routeProblems({ routeReports = [] }: IngressState, context: RuleContext): Iterable<IngressFinding> {
  for (const { metadata, spec } of routeReports) {
    const common = withDescribeCommand(spec.kind, { ...metadata, name: spec.name });
    for (const { reason, message: detail, subject = "", startTime: since } of spec.problems ?? []) {
      if (!immediateReasons.has(reason) && !context.isOverdue(since)) continue;
      const code = reportedCodes[reason] ?? "RouteIncomplete";
      yield {
        ...common,
        code,
        since,
        detail,
        part: detail,
        parameters: { subject },
        ...remedyOf(code, subject, common.object),
      };
    }
  }
}

/** Validates the class name, because a tenant chose it and an administrator may paste the command. */
function remedyOf(
  code: IngressFinding["code"],
  subject: string,
  object: IngressFinding["object"],
): Pick<IngressFinding, "command"> {
  if (code === "IngressClassWithoutController" && /^[-.a-z0-9]+$/.test(subject)) {
    return { command: `agent annotate ingressclass kubun kubun.dev/class-aliases=${subject}` };
  }
  if (code !== "IngressClassMissing") return {};
  return {
    command: agentCommandFor(object, `patch ingress ${object.name} -p '{"spec":{"ingressClassName":"kubun"}}'`),
  };
}

function offersPort({ spec }: Service, port: string | number): boolean {
  return spec?.type === "ExternalName" || (spec?.ports ?? []).some((each) => each.name === port || each.port === port);
}

const certificateReasons = new Set([
  "CertificateIssued",
  "CertificateAccepted",
  "CertificateFailed",
  "InvalidCertificate",
]);

export function* ingressCertificateProblems(state: IngressState, context: RuleContext): Iterable<IngressFinding> {
  const { ingresses = [], ingressEvents = [], secrets } = state;
  const secretKeys = new Set(secrets?.map(keyOf));
  const newest = new Map<string, Event>();
  // Timestamps have one-second resolution. An ACME order can fail in the same second in which the ingress CA signs a
  // certificate, so warnings win ties.
  const order = (event: Event) => -context.ageMs(eventLastSeen(event)) + (event.type === "Warning" ? 0.5 : 0);
  for (const event of ingressEvents.toSorted((a, b) => order(a) - order(b))) {
    if (certificateReasons.has(event.reason ?? "")) newest.set(involvedObjectIdOf(event), event);
  }
  for (const { metadata, spec } of ingresses) {
    const common = withDescribeCommand("Ingress", metadata);
    const event = newest.get(namespacedUidOf(metadata));
    if (event?.type === "Warning") {
      const code = event.message?.includes(untrustedAcmeMessage) ? "AcmeServerUntrusted" : "IngressCertificateFailed";
      yield { code, ...common, since: event.firstTimestamp, detail: event.message };
    }
    if (secrets === undefined || !context.isOverdue(metadata.creationTimestamp)) continue;
    for (const { secretName: secret } of spec?.tls ?? []) {
      if (!secret || secretKeys.has(`${metadata.namespace}/${secret}`)) continue;
      yield { code: "IngressSecretMissing", ...common, part: secret, parameters: { secret } };
    }
  }
}
