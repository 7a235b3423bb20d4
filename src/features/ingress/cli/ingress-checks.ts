/**
 * Reports what would change for Ingresses if kubun served them. The Ingresses may come from any cluster or from files.
 * Pure.
 */
import { keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { ConfigMap } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import type { CheckResult } from "#app/index.ts";
import {
  annotationsOfIngress,
  ingressClassNameOf,
  planRouting,
  annotationSupportMessage,
} from "#features/ingress/api/routing/index.ts";
import { lookupTable } from "#lib/base/index.ts";

type UnnamedResult = Omit<CheckResult, "check">;

/** `settings` are the previous controller's ConfigMaps. */
export function checkIngresses(ingresses: readonly Ingress[], settings: readonly ConfigMap[]): readonly CheckResult[] {
  const problems = Map.groupBy(planRouting(ingresses, undefined).ingresses.problems, ({ key }) => key);
  const ofIngress = (ingress: Ingress): readonly UnnamedResult[] => {
    const key = keyOf(ingress);
    const verdicts: readonly UnnamedResult[] = [
      ...annotationsOfIngress(ingress).verdicts.flatMap((each): readonly UnnamedResult[] => {
        const message = `${key}: ${annotationSupportMessage(each)}`;
        if (each.outcome === "honored") return [];
        return each.outcome === "refused"
          ? [{ status: "failed", message, remedy: "Fix it, or protect the route another way and remove it." }]
          : [{ status: "warning", message, remedy: "Remove it if the application does not depend on it." }];
      }),
      ...(problems.get(key) ?? []).map(({ reason, message }): UnnamedResult => ({
        status: "failed",
        message: `${key}: ${message}`,
        remedy:
          reason === "HostConflict"
            ? "Create a HostClaim for the host that lists this namespace in sharedWith."
            : "Change this rule.",
      })),
    ];
    return verdicts.length > 0 ? verdicts : [{ status: "ok", message: `${key} works unchanged` }];
  };
  const found =
    ingresses.length === 0
      ? [{ status: "ok", message: "there are no Ingresses" } as const]
      : ingresses.flatMap(ofIngress);
  return [
    ...found.map((each) => ({ check: "ingress", ...each })),
    ...checkClasses(ingresses).map((each) => ({ check: "classes", ...each })),
    ...settings.flatMap(checkSettings).map((each) => ({ check: "settings", ...each })),
  ];
}

function checkClasses(ingresses: readonly Ingress[]): readonly UnnamedResult[] {
  const names = [...new Set(ingresses.flatMap((each) => ingressClassNameOf(each) ?? []))]
    .filter((name) => name !== builtInIngressClassName)
    .toSorted();
  if (names.length === 0) return [];
  const command = `agent annotate ingressclass ${builtInIngressClassName} kubun.dev/class-aliases=`;
  if (names.length === 1) {
    return [
      {
        status: "warning",
        message: `kubun serves the class ${names[0]} only if you enable it`,
        remedy: `In the new cluster, run: ${command}${names[0]}`,
      },
    ];
  }
  // One of the classes is often meant only for a private network.
  const message = `the Ingresses have the classes ${names.join(", ")}, and kubun serves all its classes on the same addresses`;
  return [
    {
      status: "warning",
      message,
      remedy: `Add an allow list to private Ingresses. Then, in the new cluster, run: ${command}${names.join()}`,
    },
  ];
}

/** Maps ingress-nginx settings to their equivalents on the IngressClass `kubun`. */
const counterparts = lookupTable<string>({
  "use-forwarded-headers": "trusted-proxies",
  "enable-real-ip": "trusted-proxies",
  "proxy-real-ip-cidr": "trusted-proxies",
  "use-proxy-protocol": "proxy-protocol-trusted-cidrs",
  "use-gzip": "compression",
  hsts: "hsts",
  "hsts-max-age": "hsts",
  "hsts-include-subdomains": "hsts",
  "hsts-preload": "hsts",
});
const protections =
  /source-range|^global-auth|^block-|^(?!allow-).*snippet|modsecurity|owasp|^limit-rate|^force-ssl|^add-headers/;

function checkSettings(settings: ConfigMap): readonly UnnamedResult[] {
  return Object.entries(settings.data ?? {}).flatMap(([name, value]): readonly UnnamedResult[] => {
    const message = `kubun does not read ${name} of the ConfigMap ${keyOf(settings)}`;
    if (Object.hasOwn(counterparts, name)) {
      return [
        {
          status: "warning",
          message,
          remedy: `Set kubun.dev/${counterparts[name]} on the IngressClass ${builtInIngressClassName}.`,
        },
      ];
    }
    if (["", "false"].includes(value.trim())) return [];
    return protections.test(name)
      ? [
          {
            status: "failed",
            message: `${message}, which protects all Ingresses`,
            remedy: "Add the equivalent annotation to each Ingress that needs it.",
          },
        ]
      : [
          {
            status: "warning",
            message,
            remedy:
              "If an application depends on it, look for an equivalent annotation in docs/reference/ingress-nginx.md.",
          },
        ];
  });
}
