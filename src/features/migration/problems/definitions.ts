/** Defines the problems of objects and annotations that address an add-on which does not run. */
import type { ProblemDefinition, ProblemReport } from "#api/problems/index.ts";

export type MigrationFinding = ProblemReport<keyof typeof migrationProblemDefinitions>;

export const migrationProblemDefinitions = {
  TraefikMissing: {
    severity: "warning",
    what: "{kind} objects have no effect, because Traefik is not running. The namespace has {count}.",
    remedy:
      'Install Traefik as described in "Keeping Traefik". Delete the objects only if no route needs their protection.',
  },
  TraefikGroupIgnored: {
    severity: "warning",
    what: "{kind} objects of traefik.containo.us have no effect without Traefik 2. The namespace has {count}.",
    remedy: "Create them with the apiVersion traefik.io/v1alpha1, and delete the old objects.",
  },
  HelmControllerMissing: {
    severity: "warning",
    what: "{kind} objects have no effect, because k3s's Helm controller is not running. The namespace has {count}.",
    remedy: 'Install each chart with "helm install" and its values, then delete the objects.',
  },
  MetalLbMissing: {
    severity: "warning",
    what: "{kind} objects have no effect, because MetalLB is not running. The namespace has {count}.",
    remedy: "Create an AddressPool with the same addresses, then delete the objects.",
  },
  ServiceAnnotationIgnored: {
    severity: "warning",
    what: "kubun ignores the Service's annotation {annotation}.",
    remedy: "Remove it. For an HTTPS backend, set nginx.ingress.kubernetes.io/backend-protocol on the Ingress.",
  },
} satisfies Record<string, ProblemDefinition>;
