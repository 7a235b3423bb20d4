/** An API server with an in-memory store, for tests that act as clients. */
import { generateKeyPairSync } from "node:crypto";
import { type Client, createClient, resourceReferences, type Transport } from "#api/client/index.ts";
import { resources } from "#api/index.ts";
import { type ApiServer, type ApiServerOptions, createApiServer, type UserInfo } from "#apiserver/index.ts";
import { apiServerAdditions } from "#cmd/agent/api-server.ts";
import type { Clock, World } from "#lib/base/index.ts";
import { createSystemWorld, systemClock } from "#lib/base/io.ts";
import { createMemoryStorage, type KeyValue, type MemoryStorage } from "#store/mvcc/index.ts";

export const admin: UserInfo = { username: "kubernetes-admin", groups: ["system:masters"] };

const keys = generateKeyPairSync("ec", {
  namedCurve: "P-256",
  publicKeyEncoding: { type: "spki", format: "pem" },
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
});

export interface TestServer extends AsyncDisposable {
  readonly server: ApiServer;
  readonly storage: MemoryStorage;
  readonly options: ApiServerOptions;
  /** Acts as the administrator. */
  readonly client: Client;
  clientAs(user: UserInfo): Client;
  transportAs(user: UserInfo): Transport;
  /**
   * Sends a request as the administrator, unless `user` is given. Strings and bytes are sent as is, and other bodies as
   * JSON.
   */
  call(method: string, path: string, body?: unknown, options?: CallOptions): Promise<TestResponse>;
  /** Opens a watch, which lasts until `close` is called or the server stops. */
  watch(path: string, options?: CallOptions): Promise<WatchReader>;
}

// oxlint-disable-next-line typescript/no-explicit-any
export type TestEvent = { readonly type: string; readonly object: any };

export interface WatchReader {
  readonly response: Response;
  /** Returns the next event, or undefined at the end of the stream. */
  next(): Promise<TestEvent | undefined>;
  /** Returns the next `count` events as `TYPE name`. */
  names(count: number): Promise<readonly string[]>;
  close(): void;
}

export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly user?: UserInfo | null;
}

export interface TestResponse {
  readonly code: number;
  // Tests read responses of every kind.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly body: any;
  readonly text: string;
  readonly headers: Headers;
}

/** Lets requests yield to the event loop, which keeps running while a fake clock is paused. */
function withTurns(world: World): World {
  const { clock } = world;
  const after: Clock["after"] = (delayMs, callback) => (delayMs <= 0 ? systemClock : clock).after(delayMs, callback);
  return { ...world, clock: { ...clock, after } };
}

export interface TestServerOptions extends Partial<ApiServerOptions> {
  /** Creates the ServiceAccount that pods in the namespace `default` need, as a controller would. */
  readonly admitsPods?: boolean;
}

/** Starts from a prepared store. To test the first start of a cluster, pass an empty `storage`. */
export async function startServer({ admitsPods, ...overrides }: TestServerOptions = {}): Promise<TestServer> {
  const world = withTurns(overrides.world ?? createSystemWorld({ level: "error" }));
  const hasOtherKinds = overrides.resources || overrides.additions || overrides.isPlain;
  const storage =
    overrides.storage ?? (hasOtherKinds ? createMemoryStorage(world) : await createPreparedStorage(world));
  const api = await startServerIn(world, { ...overrides, storage });

  const metadata = { namespace: "default", name: "default" };
  if (admitsPods) await api.client.create(resourceReferences.serviceAccounts, { metadata });
  return api;
}

let bundledCrds: Promise<readonly KeyValue[]> | undefined;

/** Returns a store that has the bundled CRDs, because creating them takes half of a server's startup time. */
async function createPreparedStorage(world: World): Promise<MemoryStorage> {
  const storage = createMemoryStorage(world);
  // One transaction per object, so that each has its own resource version.
  for (const { key, value } of await (bundledCrds ??= bootstrapCrds()))
    await storage.txn({ compare: [], success: [{ type: "put", key, value }], failure: [] });
  return storage;
}

async function bootstrapCrds(): Promise<readonly KeyValue[]> {
  await using api = await startServerIn(createSystemWorld({ level: "error" }), {});
  const { kvs } = await api.storage.range({ key: "/registry/", rangeEnd: "/registry0" });
  return kvs.filter(({ key }) => key.includes("/customresourcedefinitions/"));
}

/** Uses only the timers of `world`, so a fake clock must keep running while a request is served. */
export async function startServerIn(world: World, overrides: Partial<ApiServerOptions>): Promise<TestServer> {
  const storage = (overrides.storage as MemoryStorage | undefined) ?? createMemoryStorage(world);
  const options: ApiServerOptions = {
    storage,
    resources,
    additions: apiServerAdditions,
    serviceAccounts: {
      issuer: "https://kubernetes.default.svc.cluster.local",
      privateKeyPem: keys.privateKey,
      publicKeyPem: keys.publicKey,
    },
    serviceCidr: "10.43.0.0/16",
    nodePortRange: { first: 30000, last: 32767 },
    advertise: { addresses: ["192.0.2.10"], port: 6443 },
    version: testVersion,
    kubelet: {
      request: () => Promise.reject(new Error("no kubelet in this test")),
      upgrade: () => Promise.reject(new Error("no kubelet in this test")),
    },
    ...overrides,
    world,
  };
  const server = await createApiServer(options);
  await server.ready;
  const send = (request: Request, call: CallOptions): Promise<Response> =>
    server.handle(request, call.user === undefined ? admin : (call.user ?? undefined));
  const transportAs = (user: UserInfo) => (request: Request) => server.handle(request, user);
  const clientAs = (user: UserInfo) => createClient({ transport: transportAs(user), userAgent: "test" });
  return {
    server,
    storage,
    options,
    client: clientAs(admin),
    clientAs,
    transportAs,
    async call(method, path, body, call = {}) {
      const headers = new Headers(call.headers);
      const isEncoded = typeof body === "string" || body instanceof Uint8Array;
      if (body !== undefined && !headers.has("content-type")) headers.set("content-type", "application/json");
      const request = new Request(`https://api.test${path}`, {
        method,
        headers,
        ...(body === undefined ? {} : { body: isEncoded ? (body as string) : JSON.stringify(body) }),
      });
      return readTestResponse(await send(request, call));
    },
    async watch(path, call = {}) {
      const abort = new AbortController();
      const separator = path.includes("?") ? "&" : "?";
      const url = `https://api.test${path}${separator}watch=1`;
      const request = new Request(url, { headers: new Headers(call.headers), signal: abort.signal });
      return readWatch(await send(request, call), abort);
    },
    async [Symbol.asyncDispose]() {
      await server.close();
      storage.close();
    },
  };
}

export function readWatch(response: Response, abort: AbortController): WatchReader {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  const next = async (): Promise<TestEvent | undefined> => {
    for (;;) {
      const end = rest.indexOf("\n");
      if (end >= 0) {
        const line = rest.slice(0, end);
        rest = rest.slice(end + 1);
        // Many clients would parse an empty line as an event.
        return JSON.parse(line) as TestEvent;
      }
      const { done, value } = await reader.read();
      if (done) return undefined;
      rest += value;
    }
  };
  return {
    response,
    next,
    async names(count) {
      const seen: string[] = [];
      while (seen.length < count) {
        const event = await next();
        if (event === undefined) break;
        seen.push(`${event.type} ${event.object.metadata.name ?? ""}`.trim());
      }
      return seen;
    },
    close() {
      abort.abort();
      reader.cancel().catch(() => {});
    },
  };
}

export async function readTestResponse(response: Response): Promise<TestResponse> {
  const text = await response.text();
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    body = undefined;
  }
  return { code: response.status, body, text, headers: response.headers };
}

export const testVersion = {
  major: "1",
  minor: "36",
  gitVersion: "v1.36.0+kubun.test",
  gitCommit: "0000000",
  gitTreeState: "clean",
  buildDate: "2026-01-01T00:00:00Z",
  goVersion: "none",
  compiler: "bun",
  platform: "linux/amd64",
};
