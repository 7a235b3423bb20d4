import { expect, test } from "bun:test";
import type { Ingress } from "#api/types/networking.v1.ts";
import { nginxPrefix } from "#features/ingress/api/routing/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { checkIngresses } from "./ingress-checks.ts";

function ingress(namespace: string, host: string, annotation?: string, ingressClassName = "nginx"): Ingress {
  const backend = { service: { name: "web", port: { number: 80 } } };
  return {
    metadata: namespacedMeta({
      namespace,
      name: "web",
      annotations: annotation ? { [nginxPrefix + annotation]: "1" } : {},
    }),
    spec: { ingressClassName, rules: [{ host, http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }] },
  };
}

const linesOf = (...given: Parameters<typeof checkIngresses>) =>
  checkIngresses(...given).map(({ status, message, remedy = "" }) => `${status} ${message} ${remedy}`.trim());

test("the check fails on an annotation that would disable a route, and warns about an ignored one", () => {
  const ingresses = [
    ingress("a", "a.test", "limit-rps"),
    ingress("b", "b.test", "server-snippet"),
    ingress("c", "c.test", "proxy-buffer-size"),
    ingress("d", "a.test"),
  ];
  expect(linesOf(ingresses, [])).toEqual([
    "ok a/web works unchanged",
    expect.stringMatching(/^failed b\/web: .*server-snippet/),
    expect.stringMatching(/^warning c\/web: .*proxy-buffer-size/),
    expect.stringMatching(/^failed d\/web: the host a.test belongs to the namespace a.*HostClaim/),
    expect.stringMatching(/^warning .*kubun.dev\/class-aliases=nginx$/),
  ]);
});

test("the check reports an internal IngressClass and a global allow list in the previous controller's ConfigMap", () => {
  const data = { "whitelist-source-range": "10.0.0.0/8", "use-gzip": "true", "enable-modsecurity": "false" };
  const lines = linesOf(
    [ingress("a", "a.test"), ingress("b", "b.test", "", "internal")],
    [{ metadata: namespacedMeta({ name: "c" }), data }],
  );
  expect(lines.slice(2)).toEqual([
    expect.stringMatching(/^warning .*internal, nginx.*allow list/),
    expect.stringMatching(/^failed .*whitelist-source-range/),
    expect.stringMatching(/^warning .*use-gzip.*kubun.dev\/compression/),
  ]);
});
