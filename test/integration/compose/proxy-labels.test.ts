/** Routes requests through the Ingresses that Traefik and Caddy labels become, and compares with the real proxies. */
import { expect, test } from "bun:test";
import type { Ingress } from "#api/types/networking.v1.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import { HostOwners } from "#features/ingress/api/routing/hosts.ts";
import { planIngresses } from "#features/ingress/api/routing/ingress/plan.ts";
import { RouteTable } from "#features/ingress/api/routing/table.ts";
import { hostFromAuthority, parseRequestTarget } from "#features/ingress/proxy/request/request-target.ts";
import { caddyCases, splitRawUrl, traefikCases } from "../../peers/proxy-label-cases.ts";

test.each([...traefikCases, ...caddyCases])("converts the labels: $name", ({ services, answers, withheld = [] }) => {
  const entries = Object.entries(services).map(([name, labels]) => [name, { image: "a", labels }]);
  const { keys, get, warnings } = convertTestProject(JSON.stringify({ services: Object.fromEntries(entries) }));
  const ingresses = keys.filter((key) => key.startsWith("Ingress/")).map((key) => get<Ingress>(key));
  const { routes, problems } = planIngresses(ingresses, new HostOwners([], []));
  const table = new RouteTable(routes);
  const answerTo = (url: string): string => {
    const { isSecure, host, target } = splitRawUrl(url);
    const route = table.find({
      method: "GET",
      host: hostFromAuthority(host),
      path: parseRequestTarget(target)!.path,
      target,
      headers: [],
    });
    if (route === undefined || route.isRefused) return "none";
    if (route.needsTls && !isSecure) return "redirect";
    return route.filters?.access ? "denied" : route.backends[0]!.service.replace(/-http$/, "");
  };
  const expected = Object.entries(answers).map(([url, answer]) => [
    url,
    withheld.includes(splitRawUrl(url).host) ? "none" : answer,
  ]);
  expect(Object.keys(answers).map((url) => [url, answerTo(url)])).toEqual(expected);
  expect(problems).toEqual([]);
  expect(withheld.filter((host) => !warnings.join().includes(`${host} is not served`))).toEqual([]);
});
