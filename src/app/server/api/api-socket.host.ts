/** The Unix socket in the data directory through which a server's subprocesses reach the API. */
import { chmodSync, rmSync } from "node:fs";
import type { ApiServer, UserInfo } from "#apiserver/index.ts";
import type { DynamicCertificates } from "#cluster/certificates/index.ts";
import { nodeAccess, type NodeAccess } from "../../common/node.ts";
import { defineHostComponent, type StartedComponent, startedComponent } from "../../components/component.ts";
import type { ApiAccess } from "../../subprocesses/api-access.host.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { kubeletTls } from "../certificates/tls-options.ts";
import { apiServer } from "./api-server.ts";
import { nodeUser, systemUser } from "./identities.ts";

export const apiSocket = defineHostComponent({
  name: "api-socket",
  runsIn: "agent",
  needs: { apiServer, certificates },
  provides: nodeAccess,
  onError: "log",
  start({ config, paths, apiServer, certificates }): StartedComponent<NodeAccess> {
    const socket = new ApiSocket(paths.apiSocket, apiServer);
    const proxyUser = systemUser("system:kube-proxy");
    const access: NodeAccess = {
      credentials: {
        kubelet: socket.accessFor(nodeUser(config.nodeName)),
        proxy: socket.accessFor(proxyUser),
        dns: socket.accessFor(systemUser("system:dns")),
      },
      proxyClient: () => apiServer.clientFor({ user: proxyUser, userAgent: "agent" }),
      proxyTransport: async () => (request) => apiServer.handle(request, proxyUser),
      ...nodeCertificateAccessOf(certificates),
    };
    return startedComponent(access, () => socket.close());
  },
});

export function nodeCertificateAccessOf(
  certificates: DynamicCertificates,
): Omit<NodeAccess, "credentials" | "proxyClient" | "proxyTransport"> {
  const { pki } = certificates;
  return {
    kubeletTls: () => kubeletTls(pki),
    followKubeletTls: (onChange) =>
      certificates.follow(["kubeletServer", "kubeletClient", "kubeletCa", "ca"], onChange),
    failedRenewals: () => certificates.failedRenewals,
    clientTls: () => ({ ca: pki.ca.trusted, cert: pki.admin.certificate, key: pki.admin.key }),
  };
}

/** Serves the API to this node's processes. Each gets its own token, which is valid until the agent exits. */
class ApiSocket {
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
        // An idle watch must stay open.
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
