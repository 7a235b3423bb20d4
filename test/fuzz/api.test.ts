/**
 * Random requests to an API server in this process. `checkResponse` and `checkObjects` check the rules of README.md.
 *
 *   FUZZ_SEED=7 bun test test/fuzz/api.test.ts     replays one seed
 *   FUZZ_SEEDS=200 bun test test/fuzz/api.test.ts  runs seeds 1 to 200
 */
import { afterAll, expect, test } from "bun:test";
import * as v from "valibot";
import { decodeBody, resources } from "#api/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { allocationKeyPrefix, prefixEnd } from "#apiserver/registry/keys.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { systemClock, systemRandom } from "#lib/base/io.ts";
import type { LogFields, Logger, World } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { admin, readWatch, startServer, type TestServer, type WatchReader } from "../integration/apiserver/harness.ts";
import { isLongRun } from "../support/long-run.ts";
import { fuzzSamples, type UntypedJson } from "./objects.ts";
import { nextRequest, type FuzzRequest } from "./requests.ts";
import { firstSeed } from "../support/seed.ts";

const single = process.env["FUZZ_SEED"];
const seeds = single
  ? [Number(single)]
  : Array.from({ length: Number(process.env["FUZZ_SEEDS"] ?? (isLongRun ? 40 : 5)) }, (_, i) => firstSeed + i);
const requestsPerSeed = 400;
const answerMsMax = 20_000;
/** Existing objects are sent immediately. */
const silentMs = 50;
const memoryGrowthBytesMax = 400 * 1024 * 1024;
const secretMarker = "only-for-administrators";
/** Every user may review themselves. The response repeats the request's fields, so `kind` need not come first. */
const selfReview = v.object({ kind: v.pipe(v.string(), v.startsWith("SelfSubject")) });

const jane: UserInfo = { username: "jane", groups: [] };
const account: UserInfo = {
  username: "system:serviceaccount:default:default",
  groups: ["system:serviceaccounts", "system:serviceaccounts:default"],
};

const rssBefore = process.memoryUsage.rss();

test.each(seeds)("random API requests violate no invariant (seed %d)", async (seed) => {
  const errors: string[] = [];
  // `isOneOfSeveral` leaves background writes, such as APIService updates, to other servers, so only requests cause
  // writes.
  const quiet = { isOneOfSeveral: true, limits: { cacheWaitMs: 50 } };
  await using api = await startServer({ world: strictWorld(errors), ...quiet });
  await prepare(api);
  const random = new SeededRandom(seed);
  const watches = await openWatches(api);
  for (let count = 0; count < requestsPerSeed;) {
    const burst = random.chance(0.15) ? 8 : 1;
    const requests = Array.from({ length: burst }, () => nextRequest(random));
    const users = requests.map(() => (random.chance(0.06) ? random.pick([jane, account, undefined]) : admin));
    count += burst;
    const before = api.storage.revision;
    const answers = await Promise.all(requests.map((request, index) => send(api, request, users[index])));
    for (const [index, answer] of answers.entries()) checkResponse(requests[index]!, answer, users[index]);
    if (burst === 1) checkWrites(requests[0]!, answers[0]!, api.storage.revision - before);
    expect({ logged: errors, last: requests.map(describeRequest) }).toEqual({ logged: [], last: expect.anything() });
  }
  expect(({} as UntypedJson).polluted).toBeUndefined();
  await checkObjects(api);
  await compareWatches(api, watches);
});

afterAll(() => {
  Bun.gc(true);
  expect(process.memoryUsage.rss() - rssBefore).toBeLessThan(memoryGrowthBytesMax);
});

interface FuzzAnswer {
  readonly code: number;
  readonly headers: Headers;
  readonly text: string;
  readonly bytes: Uint8Array;
}

/** Returns a world with the real clock that collects logged errors, each of which is a bug. */
function strictWorld(errors: string[]): World {
  const log: Logger = {
    debug: () => {},
    info: () => {},
    warn: () => {},
    error: (message: string, fields?: LogFields) =>
      void errors.push(`${message} ${String((fields?.["error"] as Error)?.stack)}`),
    with: () => log,
  };
  return { clock: systemClock, random: systemRandom, log };
}

async function prepare(api: TestServer): Promise<void> {
  await api.call("POST", "/api/v1/namespaces", { metadata: { name: "other" } });
  for (const namespace of ["default", "other"]) {
    await api.call("POST", `/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata: { name: "default" } });
    await api.call("POST", `/api/v1/namespaces/${namespace}/secrets`, {
      metadata: { name: "guarded" },
      stringData: { [secretMarker]: secretMarker },
    });
  }
  for (const { path, make } of fuzzSamples) {
    // Both Event API groups serve the same objects.
    const { code, text } = await api.call("POST", path, make(path.includes("events.k8s.io") ? "b" : "a"));
    if (code !== 201) throw new Error(`the sample at ${path} is not valid: ${text}`);
  }
}

async function send(api: TestServer, request: FuzzRequest, user: UserInfo | undefined): Promise<FuzzAnswer> {
  let built: Request;
  const abort = new AbortController();
  try {
    built = new Request(`https://api.test${request.path}`, {
      method: request.method,
      headers: request.headers,
      signal: abort.signal,
      ...(request.body === undefined || /^(GET|HEAD)$/i.test(request.method)
        ? {}
        : { body: request.body as Uint8Array<ArrayBuffer> }),
    });
  } catch {
    // No client can send such a request.
    return { code: 0, headers: new Headers(), text: "", bytes: new Uint8Array() };
  }
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(`no answer to ${describeRequest(request)}`)), answerMsMax);
  try {
    const response = await Promise.race([api.server.handle(built, user), late]);
    const bytes = await Promise.race([readBounded(response), late]);
    return { code: response.status, headers: response.headers, bytes, text: new TextDecoder().decode(bytes) };
  } finally {
    clearTimeout(timer);
    abort.abort();
  }
}

/** Reads the whole response, or only the start of a watch, which sends nothing if no object matches. */
async function readBounded(response: Response): Promise<Uint8Array> {
  if (response.body === null || response.headers.has("content-length")) return response.bytes();
  if (response.status !== 200) return response.bytes();
  const reader = response.body.getReader();
  const silence = new Promise<undefined>((resolve) => setTimeout(resolve, silentMs));
  const first = await Promise.race([reader.read(), silence]);
  await reader.cancel();
  return first?.value ?? new Uint8Array();
}

/** Checks the rules for a single response. */
function checkResponse(request: FuzzRequest, answer: FuzzAnswer, user: UserInfo | undefined): void {
  const { code, text, bytes, headers } = answer;
  if (code === 0) return;
  const about = { request: describeRequest(request), code, text: text.slice(0, 600) };
  if (user !== admin) {
    const isOwn = user === account && !request.path.includes("/secrets");
    const isLeak = text.includes(secretMarker) || (code < 300 && !isOwn && !isPublic(text));
    expect({ ...about, isLeak }).toEqual({ ...about, isLeak: false });
  }
  expect(headers.get("audit-id") ?? "").not.toBe("");
  if (code < 400 || request.method.toUpperCase() === "HEAD" || /^\/+(healthz|livez|readyz)/.test(request.path)) return;
  // `…/proxy` errors use upstream's format.
  if (code === 503 && text.startsWith("error trying to reach service: ")) return;
  const contentType = headers.get("content-type");
  let status: UntypedJson;
  try {
    status = decodeBody({ bytes, contentType, type: "meta/v1.Status" }).object;
  } catch {
    throw new Error(`not a Status: ${JSON.stringify(about)}`);
  }
  const shape = { kind: status.kind, apiVersion: status.apiVersion, status: status.status, code: status.code };
  expect({ ...about, shape }).toEqual({
    ...about,
    shape: { kind: "Status", apiVersion: "v1", status: "Failure", code },
  });
  expect(`${typeof status.message} ${typeof status.reason} ${status.message !== ""}`).toBe("string string true");
  const isExpected = code < 500 || isDocumented(status);
  expect({ ...about, isExpected }).toEqual({ ...about, isExpected: true });
}

/** Reports whether the response body reveals nothing about objects. */
function isPublic(text: string): boolean {
  return (
    !text.startsWith("{") ||
    /^\{("kind":"(Status|API)|"(paths|major|openapi|swagger)")/.test(text) ||
    tryDecodeJson(selfReview, text) !== undefined
  );
}

/** Reports whether the error is legitimate: a future revision, or an unreachable node. */
function isDocumented({ code, reason, message }: UntypedJson): boolean {
  if (code === 504) return reason === "Timeout" && message.includes("Too large resource version");
  return code === 503 && reason === "ServiceUnavailable";
}

/** Checks that reads, rejected requests and dry runs change nothing. */
function checkWrites(request: FuzzRequest, { code }: FuzzAnswer, revisions: number): void {
  const isRead = /^(GET|HEAD|OPTIONS)$/i.test(request.method);
  if (!isRead && !request.isDryRun && code < 400) return;
  expect({ request: describeRequest(request), code, revisions }).toEqual({
    request: describeRequest(request),
    code,
    revisions: 0,
  });
}

/** Every stored object can be read in all formats. Writing it back changes nothing. */
async function checkObjects(api: TestServer): Promise<void> {
  await checkClaims(api);
  for (const { group, version, plural, verbs } of resources) {
    if (!verbs.includes("list")) continue;
    const root = group === "" ? `/api/${version}` : `/apis/${group}/${version}`;
    const { body } = await api.call("GET", `${root}/${plural}`);
    const table = await api.call("GET", `${root}/${plural}`, undefined, {
      headers: { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" },
    });
    expect([table.code, table.body.rows.length]).toEqual([200, body.items.length]);
    for (const row of table.body.rows as UntypedJson[]) {
      for (const cell of row.cells) expect(`${typeof cell}:${cell}`).toMatch(/^(string|number|boolean|object:null)/);
    }
    if (!verbs.includes("update")) continue;
    for (const item of body.items as UntypedJson[]) await rewrite(api, root, plural, item);
  }
}

/** Checks that exactly the Services' IPs and node ports are reserved. */
async function checkClaims(api: TestServer): Promise<void> {
  const wanted = new Map<string, string>();
  const wantedAddresses = new Map<string, string>();
  const { body } = await api.call("GET", "/api/v1/services");
  for (const { metadata, spec } of body.items as UntypedJson[]) {
    const owner = `${metadata.namespace}/${metadata.name}`;
    for (const address of spec.clusterIPs ?? []) if (address !== "None") wantedAddresses.set(address, owner);
    const ports = [...(spec.ports ?? []).map((each: UntypedJson) => each.nodePort), spec.healthCheckNodePort];
    for (const port of ports) if (port) wanted.set(`nodeports/${port}`, owner);
  }
  const { kvs } = await api.storage.range({ key: allocationKeyPrefix, rangeEnd: prefixEnd(allocationKeyPrefix) });
  const found = kvs.map(({ key, value }) => [key.slice(allocationKeyPrefix.length), new TextDecoder().decode(value)]);
  expect(Object.fromEntries(found)).toEqual(Object.fromEntries(wanted));
  const addresses = await api.call(
    "GET",
    "/apis/networking.k8s.io/v1/ipaddresses?labelSelector=ipaddress.kubernetes.io/managed-by",
  );
  const owners = (addresses.body.items as UntypedJson[]).map(({ metadata, spec }) => [
    metadata.name,
    `${spec.parentRef.namespace}/${spec.parentRef.name}`,
  ]);
  expect(Object.fromEntries(owners)).toEqual(Object.fromEntries(wantedAddresses));
}

async function rewrite(api: TestServer, root: string, plural: string, item: UntypedJson): Promise<void> {
  const { namespace, name, resourceVersion } = item.metadata;
  const path = `${root}${namespace ? `/namespaces/${namespace}` : ""}/${plural}/${encodeURIComponent(name)}`;
  const read = await api.call("GET", path);
  expect({ path, code: read.code, version: read.body?.metadata?.resourceVersion }).toEqual({
    path,
    code: 200,
    version: resourceVersion,
  });
  const { items: _, ...own } = { ...item, apiVersion: read.body.apiVersion, kind: read.body.kind };
  expect(own).toEqual(read.body);
  const yaml = await api.call("GET", path, undefined, { headers: { accept: "application/yaml" } });
  const again = decodeBody({ bytes: new TextEncoder().encode(yaml.text), contentType: "application/yaml" }).object;
  expect({ path, object: again }).toEqual({ path, object: read.body });
  const written = await api.call("PUT", `${path}?fieldValidation=Strict`, read.body);
  const outcome = { path, code: written.code, version: written.body.metadata?.resourceVersion };
  const wanted = { path, code: 200, version: resourceVersion };
  if (written.code !== 200) throw new Error(`${path} cannot be written back: ${written.text}\n${read.text}`);
  expect(outcome).toEqual(wanted);
}

interface OpenWatch {
  readonly path: string;
  readonly reader: WatchReader;
}

async function openWatches(api: TestServer): Promise<readonly OpenWatch[]> {
  const paths = resources.flatMap(({ group, version, plural, verbs }) => {
    if (!verbs.includes("watch")) return [];
    const path = `${group === "" ? `/api/${version}` : `/apis/${group}/${version}`}/${plural}`;
    return [path, `${path}?labelSelector=${encodeURIComponent("app in (web)")}`];
  });
  return Promise.all(
    paths.map(async (path) => {
      const abort = new AbortController();
      const url = `https://api.test${path}${path.includes("?") ? "&" : "?"}watch=1`;
      const response = await api.server.handle(new Request(url, { signal: abort.signal }), admin);
      return { path, reader: readWatch(response, abort) };
    }),
  );
}

/** Checks that replaying the watch events yields the same objects as a list. */
async function compareWatches(api: TestServer, watches: readonly OpenWatch[]): Promise<void> {
  const lists = await Promise.all(watches.map(({ path }) => api.call("GET", path)));
  await api.server.close();
  for (const [index, { path, reader }] of watches.entries()) {
    const state = new Map<string, UntypedJson>();
    for (let event = await reader.next(); event !== undefined; event = await reader.next()) {
      const { namespace, name } = event.object.metadata;
      const key = `${namespace}/${name}`;
      expect([path, event.type, key, state.has(key)]).toEqual([path, event.type, key, event.type !== "ADDED"]);
      if (event.type === "DELETED") state.delete(key);
      else state.set(key, event.object);
    }
    const listed = new Map(
      (lists[index]!.body.items as UntypedJson[]).map((each) => [
        `${each.metadata.namespace}/${each.metadata.name}`,
        each,
      ]),
    );
    expect([path, [...state.keys()].sort()]).toEqual([path, [...listed.keys()].sort()]);
    for (const [key, object] of state) {
      expect(object).toEqual({ apiVersion: object.apiVersion, kind: object.kind, ...listed.get(key) });
    }
  }
}

function describeRequest({ method, path, headers, body }: FuzzRequest): string {
  const text = body === undefined ? "" : ` ${new TextDecoder().decode(body.subarray(0, 1_500))}`;
  return `${method} ${path.slice(0, 300)} ${JSON.stringify(headers).slice(0, 300)}${text}`;
}
