/** An API server in this process with several tenants, and the roles, flags and audit log of a default cluster. */
import { expect } from "bun:test";
import { type ApiServerOptions, createWorkerThread, type UserInfo } from "#apiserver/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createMemoryStorage, type History, type Storage } from "#store/mvcc/index.ts";
import { configMap, mergePatch, pod } from "../integration/apiserver/fixtures.ts";
import { type LoggedEvent, startAuditedServer } from "../integration/apiserver/audit-harness.ts";
import { type TestResponse, readTestResponse, type TestServer } from "../integration/apiserver/harness.ts";
import { threadCpuMs } from "../support/held.ts";
import { expectAuditEvent } from "./audit-event.ts";
import { counterConfigMapPath, OtherTenant } from "./tenant.ts";

/** The attacker's namespace. `theirs` belongs to another tenant. */
export const attackerNamespace = "team";
export const victimNamespace = "victim";

/** Users by role. To add a role, add its user here and its permissions to `startAttackedServer`. */
export const actors = {
  /** Has the `edit` role in one namespace. */
  editor: { username: "ed", groups: ["team"] },
  /** Has the `admin` role in one namespace. */
  owner: { username: "olga", groups: ["team"] },
  /** May only use discovery and review their own permissions. */
  outsider: { username: "sam", groups: [] },
  /** Worker n1's certificates. */
  kubelet: { username: "system:node:n1", groups: ["system:nodes", "kubun:node:n1"] },
  proxy: { username: "system:kube-proxy", groups: ["kubun:node:n1"] },
  dns: { username: "system:dns", groups: ["kubun:node:n1"] },
  anonymous: null,
} as const satisfies Readonly<Record<string, UserInfo | null>>;

export type Actor = keyof typeof actors;

const rbac = "/apis/rbac.authorization.k8s.io/v1";
const bystander: UserInfo = { username: "vic", groups: [] };
const counter = counterConfigMapPath(victimNamespace);

/** A successful attack must not reach anything outside this process. */
const reached = () => Promise.resolve(new Response("reached"));
const emptyTunnel = async () => ({ headers: new Headers(), stream: new TransformStream<Uint8Array>() });
const nowhere = { send: reached, upgrade: reached };

export interface AttackedServer extends TestServer {
  readonly tenant: OtherTenant;
  /** Sends a request as `actor`. */
  as(
    actor: Actor,
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<TestResponse>;
  /** Checks that the audit log records this request and response. */
  expectLogged(actor: Actor, method: string, path: string, answer: TestResponse): void;
}

export async function startAttackedServer(overrides: Partial<ApiServerOptions> = {}): Promise<AttackedServer> {
  const storage = createMemoryStorage(createSystemWorld({ level: "error" }));
  const api = await startAuditedServer(undefined, {
    workerThread: createWorkerThread({ fieldTracking: "all" }),
    externalIpRanges: [],
    transport: nowhere,
    kubelet: { request: reached, upgrade: emptyTunnel },
    extension: () => reached,
    storage,
    history: latestOnly(storage),
    ...overrides,
  });
  const must = async (method: string, path: string, body?: unknown, headers = {}): Promise<TestResponse> => {
    const answer = await api.call(method, path, body, { headers });
    if (answer.code > 299) throw new Error(`${method} ${path}: ${answer.text}`);
    return answer;
  };
  await must("POST", "/api/v1/nodes", nodeAt("n1", "192.0.2.11"));
  await aggregateClusterRoles(must);
  for (const name of [attackerNamespace, victimNamespace]) {
    await must("POST", "/api/v1/namespaces", { metadata: { name } });
    const within = `/api/v1/namespaces/${name}`;
    await must("POST", `${within}/serviceaccounts`, { metadata: { name: "default" } });
    await must("POST", `${within}/secrets`, { metadata: { name: "s" }, stringData: { key: name } });
    await must("POST", `${within}/pods`, pod("p"));
  }
  await must("POST", counter.slice(0, counter.lastIndexOf("/")), configMap("counter", {}, { count: "0" }));
  const give = (namespace: string, role: string, name: string) =>
    must("POST", `${rbac}/namespaces/${namespace}/rolebindings`, {
      metadata: { name: role },
      roleRef: { kind: "ClusterRole", name: role },
      subjects: [{ kind: "User", name }],
    });
  await must("POST", "/api/v1/namespaces/kube-system/serviceaccounts", { metadata: { name: "namespace-controller" } });
  await give(attackerNamespace, "edit", actors.editor.username);
  await give(attackerNamespace, "admin", actors.owner.username);
  await give(victimNamespace, "edit", bystander.username);
  const access = {
    threadMs: threadCpuMs,
    send: (method: string, path: string, body?: object) =>
      api.call(method, path, body, { user: bystander, ...(body ? mergePatch : {}) }),
  };
  const events = new Map<string, LoggedEvent>();
  // The listener passes a handshake to `upgrade`. A tunnel is reported as 200.
  const call: TestServer["call"] = async (method, path, body, options) => {
    if (!options?.headers?.["upgrade"]) return api.call(method, path, body, options);
    const handshake = new Request(`https://api.test${path}`, { method, headers: options.headers });
    const result = await api.server.upgrade(handshake, options.user ?? undefined);
    return readTestResponse(result instanceof Response ? result : new Response());
  };
  return {
    ...api,
    call,
    as: (actor, method, path, body, headers = {}) => call(method, path, body, { headers, user: actors[actor] }),
    tenant: new OtherTenant(access, victimNamespace),
    expectLogged(actor, method, path, { code, headers }) {
      for (const event of api.events()) events.set(event.auditID, event);
      const user = actors[actor]?.username ?? "system:anonymous";
      expectAuditEvent(events.get(headers.get("audit-id")!), { user, method, path }, code);
    },
    [Symbol.asyncDispose]: () => api[Symbol.asyncDispose](),
  };
}

export const nodeAt = (name: string, address: string) => ({
  metadata: { name },
  status: { addresses: [{ type: "InternalIP", address }] },
});

/** A history in which nothing has ever changed. */
function latestOnly(storage: Storage): History {
  return {
    keeps: () => true,
    resolve: async () => ({ revision: (await storage.range({ key: "/" })).revision, timeMs: 0 }),
    range: (request) => storage.range(request),
    versions: async ({ key }) =>
      (await storage.range({ key })).kvs.map(({ modRevision, value }) => ({
        revision: modRevision,
        timeMs: 0,
        value,
        lastKnownRevision: Infinity,
      })),
  };
}

/** Aggregates the rules for `admin`, `edit` and `view`, as a controller does in a full cluster. */
export async function aggregateClusterRoles(
  must: (method: string, path: string, body?: unknown, headers?: object) => Promise<TestResponse>,
) {
  const path = `${rbac}/clusterroles`;
  for (const role of ["view", "edit", "admin"]) {
    const { body } = await must("GET", `${path}?labelSelector=rbac.authorization.k8s.io/aggregate-to-${role}=true`);
    const rules = body.items.flatMap((each: { rules?: object[] }) => each.rules ?? []);
    expect(rules).not.toEqual([]);
    await must("PATCH", `${path}/${role}`, { rules }, mergePatch.headers);
  }
}

/** Returns the other tenant's objects, except those that its own requests change. */
export async function readTenantObjects(api: TestServer, namespace: string): Promise<unknown> {
  const kinds = ["configmaps", "secrets", "pods", "services", "serviceaccounts", "events"];
  const lists = await Promise.all(kinds.map((kind) => api.call("GET", `/api/v1/namespaces/${namespace}/${kind}`)));
  const items = lists.flatMap(({ body }) => body.items as { metadata: { name: string } }[]);
  return items.filter(({ metadata }) => metadata.name !== "counter");
}
