/**
 * Authenticates and authorizes requests to the kubelet's ports. API servers are always allowed, without an access
 * review.
 */
import { certificateKeyExtra } from "#api/kubun/index.ts";
import { type Logger, lookupTable } from "#lib/base/index.ts";
import { RequestError } from "../request-error.ts";
import type { Reviews, Target, User } from "./reviews.ts";

/** The identity in a connection's client certificate, or undefined if it has none. */
export type Peer =
  | { readonly type: "apiServer" }
  | {
      readonly type: "user";
      readonly username: string;
      readonly groups: readonly string[];
      /** SPKI in PEM format. */
      readonly publicKey: string;
    }
  | undefined;

/** The `nodes` subresources that RBAC rules refer to. */
export type Subresource = "configz" | "healthz" | "images" | "log" | "metrics" | "pods" | "proxy" | "stats" | "volumes";

const verbs = lookupTable<string>({
  DELETE: "delete",
  GET: "get",
  HEAD: "get",
  PATCH: "patch",
  POST: "create",
  PUT: "update",
});

export interface Gate {
  /** Rejects with a RequestError unless the client may use one of the subresources. */
  check(request: Request, peer: Peer, subresources: readonly Subresource[], verb?: string): Promise<void>;
  /** Rejects with a RequestError unless the bearer token's user may `get` this non-resource URL. */
  checkPath(request: Request, path: string): Promise<void>;
}

export function createGate(reviews: Reviews, log: Logger): Gate {
  return {
    async check(request, peer, subresources, verb = verbs[request.method] ?? "") {
      if (peer?.type === "apiServer") return;
      const user = await userOf(request, peer);
      for (const subresource of subresources) {
        if (await isAllowed(user, verb, { subresource })) return;
      }
      const what = `resource=nodes, subresource(s)=[${subresources.join(" ")}]`;
      throw new RequestError(403, `Forbidden (user=${user.username}, verb=${verb}, ${what})`);
    },
    async checkPath(request, path) {
      const user = await userOf(request, undefined);
      if (await isAllowed(user, "get", { path })) return;
      throw new RequestError(403, `Forbidden (user=${user.username}, verb=get, path=${path})`);
    },
  };

  async function userOf(request: Request, peer: Peer): Promise<User> {
    const user = await authenticate(request, peer).catch((error: unknown) => {
      if (error instanceof RequestError) throw error;
      log.warn("failed to authenticate a kubelet client", { error });
      return null;
    });
    if (user === null) throw new RequestError(401, "Unauthorized");
    return user;
  }

  async function authenticate(request: Request, peer: Peer): Promise<User | null> {
    if (peer?.type === "user") {
      // Browsers send client certificates automatically, so any web page could use its visitor's certificate.
      if (request.headers.has("origin")) throw new RequestError(403, "Forbidden: web pages have no access");
      const { username, groups, publicKey } = peer;
      return { username, groups: [...groups, "system:authenticated"], extra: { [certificateKeyExtra]: [publicKey] } };
    }
    const token = /^Bearer +(\S+)\s*$/i.exec(request.headers.get("authorization") ?? "")?.[1];
    return token === undefined ? null : reviews.userOf(token);
  }

  async function isAllowed(user: User, verb: string, target: Target): Promise<boolean> {
    try {
      return await reviews.isAllowed(user, verb, target);
    } catch (error) {
      log.warn("failed to authorize a kubelet client", { user: user.username, error });
      const what = "path" in target ? `path=${target.path}` : `resource=nodes, subresource=${target.subresource}`;
      throw new RequestError(500, `Authorization error (user=${user.username}, verb=${verb}, ${what})`);
    }
  }
}
