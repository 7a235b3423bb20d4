/**
 * EventRateLimit: rate-limits Event writes so that a flood cannot fill the store. Disabled by default, and requires
 * upstream's `Configuration` from `eventratelimit.admission.k8s.io/v1alpha1`.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/eventratelimit
 */
import { type Draft, invalidValue, notSupported, tooManyRequests } from "#api/index.ts";
import { configurationKind } from "#api/crd/index.ts";
import type { Event } from "#api/types/core.v1.ts";
import type { Event as NewEvent } from "#api/types/events.v1.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { TokenBuckets } from "../../token-buckets.ts";

/** The bucket key for each limit type. Each key is limited separately. */
const keys = {
  Server: () => "",
  Namespace: ({ namespace }) => namespace,
  User: ({ user }) => user.username,
  SourceAndObject: ({ object }) => sourceAndObject(object as Draft<Event>),
} as const satisfies Readonly<Record<string, (request: AdmissionRequest) => string>>;

interface Limit {
  readonly type: keyof typeof keys;
  /** Events per second. */
  readonly qps: number;
  readonly burst: number;
  /** Number of namespaces, users or sources to track. */
  readonly cacheSize?: number;
}

const cacheSizeDefault = 4096;
const retryAfterSeconds = 1;
const integer = { type: "integer", format: "int32" };

const configuration = configurationKind<{ readonly limits: readonly Limit[] }>({
  group: "eventratelimit.admission.k8s.io",
  versions: ["v1alpha1"],
  kind: "Configuration",
  schema: {
    type: "object",
    required: ["limits"],
    properties: {
      limits: {
        type: "array",
        minItems: 1,
        items: {
          type: "object",
          required: ["type", "qps", "burst"],
          properties: { type: { type: "string" }, qps: integer, burst: integer, cacheSize: integer },
        },
      },
    },
  },
  validate: ({ limits }) =>
    limits.flatMap(({ type, qps, burst, cacheSize = 0 }, index) => {
      const path = `limits[${index}]`;
      return [
        ...(Object.hasOwn(keys, type) ? [] : [notSupported(`${path}.type`, type, Object.keys(keys))]),
        ...(burst > 0 ? [] : [invalidValue(`${path}.burst`, burst, "must be positive")]),
        ...(qps > 0 ? [] : [invalidValue(`${path}.qps`, qps, "must be positive")]),
        ...(cacheSize >= 0 ? [] : [invalidValue(`${path}.cacheSize`, cacheSize, "must not be negative")]),
      ];
    }),
});

export function eventRateLimit({ clock }: PluginContext): AdmissionPlugin {
  let limits: readonly (Limit & { readonly buckets: TokenBuckets })[] = [];
  return {
    name: "EventRateLimit",
    isOptional: true,
    operations: ["CREATE", "UPDATE"],
    configure({ document }) {
      limits = configuration.read(document).limits.map((limit) => {
        const { qps: perSecond, burst, cacheSize } = limit;
        const keysMax = cacheSize || cacheSizeDefault;
        return { ...limit, buckets: new TokenBuckets({ name: "event-rates", rate: { perSecond, burst }, keysMax }) };
      });
    },
    // Unlike upstream, this also covers events.k8s.io, which serves the same objects.
    matches: ({ definition, dryRun }) => definition.plural === "events" && !definition.custom && !dryRun,
    validate(request) {
      const nowMs = clock.monotonicMs();
      // Every limit counts the event, even if another limit rejects it.
      const exceeded = limits.filter(({ type, buckets }) => !buckets.take(keys[type](request), nowMs));
      if (exceeded.length === 0) return;
      const texts = exceeded.map(({ type }) => `limit reached on type ${type} for key ${keys[type](request)}`);
      throw tooManyRequests(texts.join(", "), retryAfterSeconds);
    },
  };
}

/** events.k8s.io uses different names for the same fields. */
function sourceAndObject(
  event: Draft<Event> & Partial<Pick<NewEvent, "regarding" | "deprecatedSource" | "reportingController">>,
): string {
  const { component = event.reportingController, host } = event.source ?? event.deprecatedSource ?? {};
  const { kind, namespace, name, uid, apiVersion } = event.involvedObject ?? event.regarding ?? {};
  return [component, host, kind, namespace, name, uid, apiVersion].join("/");
}
