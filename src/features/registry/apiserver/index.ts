/** Mounts the OCI distribution API in the API server. Its clients, such as `docker push`, know nothing of Kubernetes. */
import { repositoryNamespaceOf } from "../api/index.ts";
import { ApiError, clusterImages } from "#api/index.ts";
import {
  anonymousUser,
  type Handler,
  imageDelegateGroup,
  type MountedApi,
  type RequestContext,
} from "#apiserver/index.ts";

export const registryApi = (serve: MountedApi["serve"]): MountedApi => ({
  prefix: "/v2",
  delegateGroup: imageDelegateGroup,
  tokenOf: (headers) => basicPassword(headers.get("authorization") ?? ""),
  attributesOf: registryAttributes,
  wrap: challengeRegistryClients,
  serve,
});

/**
 * Maps a registry request to RBAC attributes. A push decides which image all nodes run under a name, so pushing needs
 * permission to write all ClusterImages. The registry then writes the ClusterImages as the caller. A namespace's
 * repositories need permission on `images` in that namespace instead. `verb` is the lowercase HTTP method.
 */
export function registryAttributes(verb: string, path: string): ReturnType<MountedApi["attributesOf"]> {
  // Clients request this path to check their credentials, before they name a repository.
  if (/^\/v2\/?$/.test(path)) return [{ type: "path", verb: "get", path: "/apis" }];
  const isRead = verb === "get" || verb === "head";
  const verbs = isRead
    ? ["get"]
    : verb === "delete" && !/\/blobs\/uploads\/[^/]*$/.test(path)
      ? ["delete"]
      : ["create", "update"];
  const namespace = repositoryNamespaceOf(path) ?? "";
  const { group, plural } = clusterImages;
  const resource = namespace === "" ? plural : "images";
  return verbs.map((each) => ({ type: "resource", verb: each, group, resource, namespace, name: "" }) as const);
}

/** Registry clients send a token as the basic auth password, with any user name (RFC 7617). */
function basicPassword(authorization: string): string | undefined {
  const encoded = /^Basic +([A-Za-z0-9+/]+={0,2})\s*$/i.exec(authorization)?.[1];
  try {
    return encoded && /^[^:]*:(\S+)$/.exec(atob(encoded))?.[1];
  } catch {
    return undefined;
  }
}

const forbiddenAdvice =
  'With the edit role in a namespace, push to SERVER/ns/NAMESPACE/NAME, or run "agent image load -n NAMESPACE". ' +
  "Other names need the ClusterRole kubun:image-pusher";

/** Registry clients send credentials only after a challenge, and display only errors in the registry format. */
async function challengeRegistryClients(context: RequestContext, next: Handler): Promise<Response> {
  const response = await next(context).catch((error: unknown) => {
    if (!(error instanceof ApiError) || (error.code !== 401 && error.code !== 403)) throw error;
    const isUnauthenticated = error.code === 401 || context.user === anonymousUser;
    const message = isUnauthenticated
      ? 'log in with "agent image login", or with a cluster token as the password'
      : `${error.message}. ${forbiddenAdvice}`;
    const errors = [{ code: isUnauthenticated ? "UNAUTHORIZED" : "DENIED", message }];
    const headers: Record<string, string> = isUnauthenticated ? { "www-authenticate": 'Basic realm="kubun"' } : {};
    return Response.json(
      { errors, ...error.status, ...(!isUnauthenticated && { message }) },
      { status: isUnauthenticated ? 401 : 403, headers },
    );
  });
  response.headers.set("docker-distribution-api-version", "registry/2.0");
  return response;
}
