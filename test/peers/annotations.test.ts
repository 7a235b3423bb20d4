/**
 * Sends the same requests to kubun and to nginx. Statuses, headers and the requests that backends receive must match.
 */
import { describe, expect, test } from "bun:test";
import type { TLSSocket } from "node:tls";
import { nginxPrefix, routeAnnotations } from "#features/ingress/api/routing/index.ts";
import {
  type RawResponse,
  type BackendReply,
  type ReceivedRequest,
  sendRawRequest,
  startBackend,
} from "../integration/ingress/raw-http.ts";
import { tlsSecretData, createTestCa, createTestKeyPair, startTestProxy } from "../integration/ingress/test-proxy.ts";
import { until } from "../support/eventually.ts";
import { freePorts } from "../support/free-ports.ts";
import { cannotRun } from "../support/skip.ts";
import { type AnnotationCase, annotationCases, annotationsNotInNginx } from "./annotation-cases.ts";
import { noNginx, startNginx } from "./nginx.ts";

const authority = await createTestCa();
const pairs = {
  ada: await createTestKeyPair("ada", authority),
  bob: await createTestKeyPair("bob", authority),
  outsider: await createTestKeyPair("ada", await createTestCa("other")),
  front: await createTestKeyPair("a.test", authority),
  inner: await createTestKeyPair("inner.test", authority),
};
const hash = "{SHA}" + new Bun.CryptoHasher("sha1").update("pass").digest("base64");

function replyOfApplication({ target }: ReceivedRequest): BackendReply | undefined {
  const headers = { location: "http://inner.test/new", "set-cookie": "id=1; Domain=inner.test; Path=/a" };
  if (target === "/moved") return { status: 302, headers };
  return target.startsWith("/silent") ? undefined : {};
}

function replyOfService({ headers }: ReceivedRequest): BackendReply {
  const status = { "user=ada": 202, "user=eve": 403, "user=bug": 404 }[headers["cookie"] ?? ""] ?? 401;
  return { status, body: "", headers: { "x-user": "ada", "set-cookie": "fresh=1", "www-authenticate": "Bearer" } };
}

/** ingress-nginx sends these headers with each request. */
const forwarded = Object.entries({
  "X-Real-IP": "$remote_addr",
  "X-Forwarded-For": "$remote_addr",
  "X-Forwarded-Host": "$http_host",
  "X-Forwarded-Port": "$usual_port",
  "X-Forwarded-Proto": "$scheme",
  "X-Forwarded-Scheme": "$scheme",
  "X-Scheme": "$scheme",
  "X-Request-ID": "$request_id",
})
  .map(([name, value]) => `proxy_set_header ${name} ${value};`)
  .join(" ");

function httpBlockOf({ http = "", server = "", location = "", path }: AnnotationCase): string {
  return `
    map $scheme $usual_port { http 80; https 443; }
    ssl_certificate front.crt; ssl_certificate_key front.key; proxy_http_version 1.1; proxy_redirect off; ${http}
    server {
      LISTEN server_name a.test; ${server}
      location ${path ? `~* "^${path}"` : "/"} {
        set $upstream_host $http_host; proxy_set_header Host $upstream_host; FORWARDED
        ${location} ${location.includes("proxy_pass") ? "" : "proxy_pass http://APP;"}
      }
    }
    server { DEFAULT return 404; }`;
}

async function compare(given: AnnotationCase): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const secure = { ...pairs.inner, ca: authority.certificate, requestCert: true, rejectUnauthorized: false };
  const clients = new Map<ReceivedRequest, string>();
  const noteClient = (seen: ReceivedRequest): BackendReply => {
    const socket = seen.socket as TLSSocket & { readonly servername: string | false };
    clients.set(
      seen,
      `${socket.getPeerCertificate()?.subject?.CN as string} asks for ${socket.servername || "no name"}`,
    );
    return {};
  };
  const backends = {
    APP: stack.use(await startBackend(replyOfApplication)),
    CANARY: stack.use(await startBackend()),
    AUTH: stack.use(await startBackend(replyOfService)),
    SECURE: stack.use(await startBackend(noteClient, secure)),
  };

  const front = stack.use(await startTestProxy());
  for (const [name, { port }] of Object.entries(backends)) front.service(name.toLowerCase(), [port]);
  front.data("Secret", "users", { auth: `ada:${hash}` });
  front.data("Secret", "map", { ada: hash });
  front.data("Secret", "ca", { "ca.crt": authority.certificate });
  front.data("Secret", "client", { ...tlsSecretData(pairs.ada), "ca.crt": authority.certificate });
  front.data("Secret", "front", tlsSecretData(pairs.front));
  front.data("ConfigMap", "extra", { "X-Extra": "yes" });
  const rule = { host: "a.test", path: given.path ?? "/", pathType: "ImplementationSpecific" };
  front.route("main", {
    ...rule,
    service: (given.backend ?? "APP").toLowerCase(),
    annotations: { "proxy-buffering": "off", ...given.annotations },
    tls: given.hasTls && [{ hosts: ["a.test"], secretName: "front" }],
  });
  if (given.canary) front.route("canary", { ...rule, annotations: { canary: "true", ...given.canary } });

  const [port = 0, tlsPort = 0] = freePorts(2);
  const listen = (flag: string) => `listen ${port} ${flag}; ${given.stream ? "" : `listen ${tlsPort} ssl ${flag};`}`;
  const words: Readonly<Record<string, string>> = {
    ...Object.fromEntries(Object.entries(backends).map(([name, each]) => [name, `127.0.0.1:${each.port}`])),
    FORWARDED: forwarded,
    LISTEN: listen(""),
    DEFAULT: listen("default_server"),
  };
  const filled = (text: string): string => text.replace(/\b[A-Z]{3,}\b/g, (word) => words[word] ?? word);
  const ofPairs = (["ada", "front"] as const).flatMap((name) => [
    [`${name}.crt`, pairs[name].cert],
    [`${name}.key`, pairs[name].key],
  ]);
  stack.use(
    await startNginx({
      port,
      http: filled(httpBlockOf(given)),
      stream: given.stream && filled(`server { listen ${tlsPort}; ${given.stream} }`),
      files: { users: `ada:${hash}\n`, "ca.crt": authority.certificate, ...Object.fromEntries(ofPairs) },
    }),
  );

  // Each proxy has its own error pages.
  const ofConnection = [
    "connection",
    "content-length",
    "content-type",
    "date",
    "server",
    "x-content-type-options",
    "cache-control",
  ];
  const without = (headers: RawResponse["headers"], names: readonly string[]) =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => !names.includes(name)));
  const takeSeen = () =>
    Object.entries(backends).flatMap(([backend, { seen }]) =>
      seen.splice(0).map((each) => ({
        line: `${backend} ${each.method} ${each.target} ${clients.get(each) ?? ""}`,
        headers: { ...without(each.headers, ["connection"]), "x-request-id": each.headers["x-request-id"]?.length },
      })),
    );
  const observe = async (ports: { readonly port: number; readonly tlsPort: number }) => {
    const statuses: number[] = [];
    const details: unknown[] = [];
    for (const { as, ...request } of given.requests) {
      const tls = as ? pairs[as] : request.tls;
      const sent = sendRawRequest(tls ? ports.tlsPort : ports.port, { ...request, ...(tls && { tls }) });
      // This request stays open while the later ones run.
      const held = () => until(() => backends.APP.seen.length > 0).then(() => ({ status: 0, headers: {} }));
      const { status, headers } = await (request.target === "/silent" ? held() : sent);
      statuses.push(status);
      details.push({
        request,
        headers: without(headers, [...ofConnection, ...(given.differs ?? [])]),
        seen: takeSeen(),
      });
    }
    return { statuses, details };
  };
  const ofNginx = await observe({ port, tlsPort });
  expect(ofNginx.statuses).toEqual([...(given.statusesOfNginx ?? given.statuses)]);
  expect(await observe(front)).toEqual({ statuses: [...given.statuses], details: ofNginx.details });
}

describe.skipIf(cannotRun(noNginx))("kubun agrees with nginx", () => {
  test.each(Object.entries(annotationCases))("on %s", (_, given) => compare(given));
});

test("each supported annotation has a test case", () => {
  const compared = Object.values(annotationCases).flatMap(({ annotations, canary }) =>
    Object.keys({ ...annotations, ...canary, ...(canary && { canary }) }),
  );
  const honored = routeAnnotations[nginxPrefix]!.flatMap(({ names, outcome }) => (outcome === "honored" ? names : []));
  expect(honored.filter((name) => !compared.includes(name) && !annotationsNotInNginx.test(name))).toEqual([]);
});
