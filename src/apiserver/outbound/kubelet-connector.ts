/** Connects to kubelets over TLS with a client certificate. */
import { joinHostPort } from "#lib/base/index.ts";
import { formatHead } from "#lib/http/http1/index.ts";
import { httpTransport } from "./http-transport.ts";
import { requestUpgrade } from "./http-upgrade.ts";
import type { KubeletConnector, KubeletTarget } from "../types.ts";

/** The fields change when certificates are renewed. */
export interface KubeletConnectorOptions {
  /** In PEM. Issues each kubelet's certificate for its node name. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export function createKubeletConnector(tls: KubeletConnectorOptions): KubeletConnector {
  // Bun allows a process only 256 concurrent `fetch` requests, and a client can keep a log open as long as it likes.
  const requestLogs: KubeletConnector["request"] = (target, path, { method = "GET", headers, signal }) =>
    httpTransport.send({
      address: hostOf(target),
      socketPath: target.socketPath,
      target: { host: hostOf(target), serverName: target.nodeName, path },
      query: "",
      method,
      headers: [...new Headers(headers)],
      body: undefined,
      trust: { caBundle: btoa(tls.ca), client: tls },
      signal: signal ?? new AbortController().signal,
    });
  return {
    // There is no timeout, because a followed log can be idle for hours. Redirects are not followed, because a
    // compromised node could redirect this server to another node's kubelet. The server would authenticate there and
    // pass that kubelet's response to the client.
    request: (target, path, init) =>
      path.startsWith("/containerLogs/")
        ? requestLogs(target, path, init)
        : fetch(`https://${hostOf(target)}${path}`, {
            ...init,
            unix: target.socketPath,
            proxy: false,
            timeout: false,
            redirect: "manual",
            tls: { ca: tls.ca, cert: tls.cert, key: tls.key, serverName: target.nodeName },
          } as RequestInit),
    upgrade(target, path, headers) {
      const { nodeName, address, port, socketPath } = target;
      const { ca, cert, key } = tls;
      const peer = {
        hostname: address,
        port,
        socketPath,
        serverName: nodeName,
        tls: { ca, cert, key },
        peer: "the kubelet",
      };
      return requestUpgrade(peer, requestHead(target, path, headers));
    },
  };
}

function hostOf({ address, port }: KubeletTarget): string {
  return joinHostPort(address, port);
}

function requestHead(target: KubeletTarget, path: string, headers: Headers): string {
  const all = new Headers(headers);
  all.set("host", hostOf(target));
  all.set("connection", "Upgrade");
  return formatHead(`GET ${path} HTTP/1.1`, all);
}
