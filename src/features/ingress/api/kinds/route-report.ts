/**
 * The RouteReport kind, which reports how the HTTP proxy handles an Ingress, a Gateway or a route. It exists because an
 * Ingress has no status conditions.
 */
import {
  defineBundledKind,
  describedStringProperty,
  arrayProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import type { NamespacedObject } from "#api/index.ts";

/** See the schema below for field descriptions. */
export interface RouteReport extends NamespacedObject {
  readonly spec: {
    readonly kind: string;
    readonly name: string;
    readonly problems?: readonly ReportedProblem[];
    readonly annotations?: readonly AnnotationSupport[];
  };
}

export interface ReportedProblem {
  readonly reason: string;
  readonly message: string;
  /** The annotation, host, class or Secret that the problem concerns. */
  readonly subject?: string | undefined;
  /** RFC 3339. */
  readonly startTime?: string | undefined;
}

export interface AnnotationSupport {
  readonly name: string;
  /** If any annotation is `refused`, the object's routes return 503. */
  readonly outcome: "honored" | "ignored" | "refused";
  /** Absent if the annotation is honored. */
  readonly message?: string | undefined;
}

export const { reference: routeReports, definition: routeReportDefinition } = defineBundledKind<RouteReport>({
  kind: "RouteReport",
  plural: "routereports",
  namespaced: true,
  description: "How the HTTP proxy handles an Ingress, a Gateway or a route. Managed by the cluster.",
  columns: [
    { name: "Kind", type: "string", jsonPath: ".spec.kind" },
    { name: "Object", type: "string", jsonPath: ".spec.name" },
    { name: "Problem", type: "string", jsonPath: ".spec.problems[0].message" },
  ],
  spec: objectProperty(
    {
      kind: stringProperty,
      name: stringProperty,
      problems: {
        ...arrayProperty(
          objectProperty(
            { reason: stringProperty, message: stringProperty, subject: stringProperty, startTime: stringProperty },
            ["reason", "message"],
          ),
        ),
        description: "Problems that prevent requests from being served.",
      },
      annotations: {
        ...arrayProperty(
          objectProperty(
            {
              name: stringProperty,
              outcome: describedStringProperty("honored, ignored or refused."),
              message: stringProperty,
            },
            ["name", "outcome"],
          ),
        ),
        description: "The outcome of each annotation that targets an HTTP proxy.",
      },
    },
    ["kind", "name"],
  ),
});
