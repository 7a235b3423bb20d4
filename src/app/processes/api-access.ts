/**
 * How the processes of a node reach the API. On a server they use a socket in the data directory, without TLS; on a
 * worker the node's own API port, with a client certificate.
 */
import { chmodSync, rmSync } from "node:fs";
import { createClient, type Client } from "#api/client/index.ts";
import { createHttpsTransport, createSocketTransport } from "#api/client/io.ts";
import type { ApiServer, UserInfo } from "#apiserver/index.ts";
import { userAgentOf } from "../version.ts";

export type ApiAccess =
  | { readonly type: "socket"; readonly path: string; readonly token: string }
  | {
      readonly type: "https";
      readonly server: string;
      readonly serverName: string;
      /** PEM. */
      readonly ca: string;
      readonly cert: string;
      readonly key: string;
    };

/** `part`: the name in the User-Agent. */
export function connectToApi(access: ApiAccess, part: string): Client {
  const userAgent = userAgentOf(part);
  if (access.type === "socket") {
    return createClient({ transport: createSocketTransport(access), baseUrl: "http://kubernetes", userAgent });
  }
  return createClient({ transport: createHttpsTransport(access), baseUrl: access.server, userAgent });
}

/** Serves the API to the processes of this node. Each gets a token of its own, which is valid until the agent ends. */
export class ApiSocket {
  readonly #path: string;
  readonly #users = new Map<string, UserInfo>();
  readonly #server: Bun.Server<undefined>;

  constructor(path: string, apiServer: Pick<ApiServer, "handle">) {
    this.#path = path;
    rmSync(path, { force: true });
    this.#server = Bun.serve({
      unix: path,
      development: false,
      fetch: (request, server) => {
        // A quiet watch must stay open.
        server.timeout(request, 0);
        const user = this.#users.get(request.headers.get("authorization") ?? "");
        request.headers.delete("authorization");
        return user === undefined ? new Response(null, { status: 401 }) : apiServer.handle(request, user);
      },
    });
    chmodSync(path, 0o600);
  }

  accessFor(user: UserInfo): ApiAccess {
    const token = crypto.randomUUID();
    this.#users.set(`Bearer ${token}`, user);
    return { type: "socket", path: this.#path, token };
  }

  async close(): Promise<void> {
    await this.#server.stop(true);
    rmSync(this.#path, { force: true });
  }
}
