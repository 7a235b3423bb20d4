/** Serves a project's routes with the real proxy. Each backend answers with its service, its port and the request's target. */
import type { Secret, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import { mapValues } from "#lib/base/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { type ReceivedRequest, sendRawRequest, startBackend } from "../ingress/raw-http.ts";
import { address, startTestProxy } from "../ingress/test-proxy.ts";

export async function serveProject(file: object, others: Readonly<Record<string, string>> = {}) {
  const { keys, get, warnings, services } = convertTestProject(JSON.stringify(file), {}, others);
  const ofKind = <T extends Ingress | Secret | Service>(pattern: RegExp) =>
    keys.filter((key) => pattern.test(key)).map(get<T>);
  await using stack = new AsyncDisposableStack();
  const front = stack.use(await startTestProxy());
  for (const { metadata, spec } of ofKind<Service>(/^Service\/.*-http$/)) {
    front.services.put({ metadata: namespacedMeta(metadata), spec });
    for (const { name, port } of spec!.ports!) {
      const label = `${metadata.name.replace(/-http$/, "")}:${port}`;
      const reply = ({ target, headers }: ReceivedRequest) => ({
        status: 200,
        headers: { "content-type": "text/plain", "x-seen": JSON.stringify(headers) },
        body: `${label} ${target}`.padEnd(300),
      });
      const backend = stack.use(await startBackend(reply));
      front.endpointSlices.put({
        metadata: namespacedMeta({
          namespace: "shop",
          name: label,
          labels: { "kubernetes.io/service-name": metadata.name },
        }),
        addressType: "IPv4",
        endpoints: [{ addresses: [address], conditions: { ready: true } }],
        ports: [{ name, port: backend.port, protocol: "TCP" }],
      });
    }
  }
  for (const { metadata, data = {} } of ofKind<Secret>(/^Secret/))
    front.data(
      "Secret",
      `shop/${metadata.name}`,
      mapValues(data, (each) => Buffer.from(each, "base64").toString()),
    );
  for (const each of ofKind<Ingress>(/^Ingress/))
    front.ingresses.put({ ...each, metadata: namespacedMeta(each.metadata) });

  const ask = (url: string, request: Parameters<typeof sendRawRequest>[1] = {}) => {
    const [, host, target] = /^([^/]+)(.*)$/.exec(url)!;
    return sendRawRequest(front.tlsPort, { host, target, tls: { servername: host }, ...request });
  };
  /** Returns the backend's answer, or else the status with the redirect's location. */
  async function answer(...request: Parameters<typeof ask>): Promise<string> {
    const { status, headers, text } = await ask(...request);
    return status === 200 ? text.trim() : `${status} ${headers.location ?? ""}`.trim();
  }
  const answers = async (urls: object) =>
    Object.fromEntries(await Promise.all(Object.keys(urls).map(async (url) => [url, await answer(url)])));
  const owned = stack.move();
  return {
    ...front,
    keys,
    warnings,
    project: services,
    ask,
    answer,
    answers,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
