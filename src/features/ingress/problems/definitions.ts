/** Defines the Ingress, Gateway and route problems. `src/api/problems/README.md` explains how to add a problem. */
import type { ProblemDefinition, ProblemReport } from "#api/problems/index.ts";

export type IngressFinding = ProblemReport<keyof typeof ingressProblemDefinitions>;

export const ingressProblemDefinitions = {
  IngressServiceMissing: {
    severity: "critical",
    what: "The Ingress routes to the Service {service}, which does not exist.",
    remedy: "Create the Service in the namespace {namespace}, or correct the Ingress.",
  },
  IngressPortMissing: {
    severity: "critical",
    what: "The Ingress routes to port {port} of the Service {service}, which has no such port.",
    remedy: "Use the Service's port, not the container's.",
  },
  IngressHostConflict: {
    severity: "critical",
    what: "A host of the {kind} belongs to another namespace.",
    remedy:
      "Choose another host. An administrator can also add {namespace} to spec.sharedWith in the host's HostClaim, or delete the HostClaim if it is unused.",
  },
  IngressClassWithoutController: {
    severity: "warning",
    what: "No controller serves the class {subject} of the Ingress.",
    remedy:
      "Let kubun serve this class, or install its controller. If kubun already serves other classes, add this one to that list.",
  },
  IngressAddressMissing: {
    severity: "warning",
    what: "The controller of the class {subject} has not published an address for the Ingress.",
    remedy:
      "Check that the controller is running, and that its Service has an external address. If you removed the controller, delete its IngressClass.",
  },
  IngressClassMissing: {
    severity: "warning",
    what: "The Ingress has no class, so no controller serves it.",
    remedy: "Set its ingressClassName to kubun, or to the class of another controller whose settings protect it.",
  },
  RouteAnnotationRejected: {
    severity: "critical",
    what: "The {kind} returns 503, because kubun cannot enforce its annotation {subject}.",
    remedy: "Do what the message says, or correct the annotation. Remove it only if the route is safe without it.",
  },
  RouteReferenceInvalid: {
    severity: "critical",
    what: "The {kind} returns 503, because the {subject} cannot be used.",
    remedy: "Create or fix that object, or reference another one in the annotation.",
  },
  RoutePortConflict: {
    severity: "critical",
    what: "The {kind} receives no requests on a port that the LoadBalancer Service {subject} uses.",
    remedy: "Move one of them to another port, or let the application behind the Service handle the {kind}.",
  },
  RouteIncomplete: {
    severity: "warning",
    what: "Part of the {kind} is not served.",
    remedy: "Fix the cause given in the message.",
  },
  IngressSecretMissing: {
    severity: "warning",
    what: "The TLS Secret {secret} does not exist.",
    remedy: "Create the Secret, or remove secretName to get a certificate from the cluster.",
  },
  AcmeServerUntrusted: {
    severity: "warning",
    what: "The Ingress gets no certificate, because the servers do not trust the ACME server.",
    remedy:
      "On each server, put NODE_EXTRA_CA_CERTS=FILE into /etc/kubun/environment, with the ACME server's CA certificate in that file, and restart kubun.",
  },
  IngressCertificateFailed: {
    severity: "warning",
    what: "The Ingress has no usable certificate.",
    remedy:
      "For Let's Encrypt, the host must resolve to a node that is reachable from the internet. If you use your own certificate, update its Secret with one that has not expired, covers the host and matches its key.",
  },
} satisfies Record<string, ProblemDefinition>;
