/**
 * The HTTP proxy has no credentials. It reaches the API through this relay in the agent, which allows only the requests
 * that the proxy needs. The API server in turn limits the relay to the Secrets and ConfigMaps that routes reference.
 */
import type { Transport } from "#api/client/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import type { ApiAccess } from "#app/subprocesses/index.ts";

const readable = [
  /^\/api\/v1\/(services|nodes|namespaces|namespaces\/[^/]+\/(secrets|configmaps))$/,
  /^\/apis\/discovery\.k8s\.io\/v1\/endpointslices$/,
  /^\/apis\/networking\.k8s\.io\/v1\/(ingresses|ingressclasses|networkpolicies)$/,
  /^\/apis\/gateway\.networking\.k8s\.io\/\w+\/\w+$/,
  /^\/apis\/kubun\.dev\/v1alpha1\/(hostclaims|servicetraffic)$/,
  /^\/apis\/apiextensions\.k8s\.io\/v1\/customresourcedefinitions$/,
  ...thirdPartyKeys.routePolicies.map(
    ({ group, version, plural }) => new RegExp(`^${RegExp.escape(`/apis/${group}/${version}/${plural}`)}$`),
  ),
];
const patchable = /^\/apis\/kubun\.dev\/v1alpha1\/namespaces\/[^/]+\/servicetraffic\/[^/]+\/status$/;
const bodyBytesMax = 64 * 1024;

export const isAllowedProxyRequest = (method: string, path: string): boolean =>
  !path.includes("%") &&
  (method === "GET" ? readable.some((each) => each.test(path)) : method === "PATCH" && patchable.test(path));

export interface ApiRelay extends AsyncDisposable {
  readonly access: ApiAccess;
}

/** Uses an abstract socket, so that a process without access to the data directory can connect. */
export function openApiRelay(transport: Transport): ApiRelay {
  const access = {
    type: "socket",
    path: `\0kubun-ingress-${crypto.randomUUID()}`,
    token: crypto.randomUUID(),
  } as const;
  const server = Bun.serve({
    unix: access.path,
    development: false,
    maxRequestBodySize: bodyBytesMax,
    async fetch(request, http) {
      const { method, url, signal } = request;
      if (request.headers.get("authorization") !== `Bearer ${access.token}`) return new Response(null, { status: 401 });
      if (!isAllowedProxyRequest(method, new URL(url).pathname)) return new Response(null, { status: 403 });
      // An idle watch must stay open.
      http.timeout(request, 0);
      const headers = [...request.headers].filter(([name]) => ["accept", "content-type", "user-agent"].includes(name));
      const body = method === "GET" ? null : await request.bytes();
      return transport(new Request(url, { method, headers, body, signal }));
    },
    error: () => new Response(null, { status: 503 }),
  });
  return { access, [Symbol.asyncDispose]: () => server.stop(true) };
}
