/** `?at=` and `?history`, with the history file on its thread. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { HistoryRecorder, openArchive } from "#store/history/index.ts";
import { createMemoryStorage, type History, type MemoryStorage } from "#store/mvcc/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch, pod, defaultPodsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";
import { until } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";

const directory = testDirectory();
const path = join(directory, "history.db");
const world = createSystemWorld({ level: "error" });
const secrets = "/api/v1/namespaces/default/secrets";

let storage: MemoryStorage;
let history: HistoryRecorder;
let api: TestServer;
let damage: string | undefined;

beforeAll(async () => {
  writeFileSync(path, "this was a history file once");
  storage = createMemoryStorage(world);
  const limits = { ageMsMax: 3_600_000, bytesMax: 1e9 };
  const open = () => openArchive({ path, cluster: "test", limits }, (why) => (damage = why));
  history = new HistoryRecorder({ revisionAtStart: Infinity, onLostWrites: async () => {}, world, storage, open });
  await history.start();
  api = await startServer({ world, storage, history, admitsPods: true });
});

afterAll(async () => {
  await api[Symbol.asyncDispose]();
  await history.close();
});

const versionOf = ({ body }: { readonly body: { metadata: { resourceVersion: string } } }) =>
  body.metadata.resourceVersion;

test("a damaged history file is replaced, and the log reports it", () => {
  expect(damage).toContain("file is not a database");
});

describe("get and list", () => {
  test("return an old state of an object, even after its deletion", async () => {
    const first = versionOf(await api.call("POST", defaultConfigMapsPath, configMap("a", {}, { n: "1" })));
    const second = versionOf(await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { n: "2" } }, mergePatch));
    await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    const before = await api.call("GET", `${defaultConfigMapsPath}/a?at=${first}`);
    const after = await api.call("GET", `${defaultConfigMapsPath}/a?at=${second}`);
    expect([before.body.data, versionOf(before), after.body.data]).toEqual([{ n: "1" }, first, { n: "2" }]);
    const earlier = await api.call("GET", `${defaultConfigMapsPath}/a?at=${Number(first) - 1}`);
    expect([earlier.code, earlier.body.reason]).toEqual([404, "NotFound"]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(404);
  });

  test("return historical lists with label selectors, pagination and point-in-time Table ages", async () => {
    for (const name of ["p1", "p2", "p3"])
      await api.call("POST", defaultPodsPath, pod(name, {}, { labels: { set: "p" } }));
    const time = encodeURIComponent(new Date().toISOString());
    // Make sure that the next change has a later timestamp.
    while (new Date().toISOString() === decodeURIComponent(time));
    await api.call("PATCH", `${defaultPodsPath}/p1`, { metadata: { labels: { set: null } } }, mergePatch);
    await api.call("DELETE", `${defaultPodsPath}/p2?gracePeriodSeconds=0`);
    const names = ({ body }: { body: { items: { metadata: { name: string } }[] } }) =>
      body.items.map(({ metadata }) => metadata.name);
    const query = `at=${time}&labelSelector=set%3Dp`;
    expect(names(await api.call("GET", `${defaultPodsPath}?${query}`))).toEqual(["p1", "p2", "p3"]);
    expect(names(await api.call("GET", `${defaultPodsPath}?labelSelector=set%3Dp`))).toEqual(["p3"]);
    const page = await api.call("GET", `${defaultPodsPath}?${query}&limit=2`);
    const rest = await api.call("GET", `${defaultPodsPath}?${query}&limit=2&continue=${page.body.metadata.continue}`);
    expect([names(page), names(rest)]).toEqual([["p1", "p2"], ["p3"]]);
    const accept = "application/json;as=Table;v=v1;g=meta.k8s.io";
    const table = await api.call("GET", `${defaultPodsPath}?${query}`, undefined, { headers: { accept } });
    const age = table.body.columnDefinitions.findIndex(({ name }: { name: string }) => name === "Age");
    const ages = (await api.call("GET", `${defaultPodsPath}?${query}`)).body.items.map(
      ({ metadata }: { metadata: { creationTimestamp: string } }) =>
        `${Math.floor((Date.parse(decodeURIComponent(time)) - Date.parse(metadata.creationTimestamp)) / 1_000)}s`,
    );
    expect(table.body.rows.map(({ cells }: { cells: string[] }) => cells[age])).toEqual(ages);
  });

  test("need the same permissions as reads of the current state", async () => {
    const made = versionOf(await api.call("POST", secrets, { metadata: { name: "s" }, stringData: { a: "b" } }));
    const user = { username: "bob", groups: ["system:authenticated"] };
    for (const query of [`at=${made}`, "history=true"]) {
      expect((await api.call("GET", `${secrets}/s?${query}`, undefined, { user })).code).toBe(403);
      expect((await api.call("GET", `${secrets}/s?${query}`)).code).toBe(200);
    }
  });
});

test("?history lists the versions of one object, newest first", async () => {
  await api.call("POST", defaultConfigMapsPath, configMap("h", {}, { n: "1" }));
  await api.call("PATCH", `${defaultConfigMapsPath}/h`, { data: { n: "2" } }, mergePatch);
  await api.call("DELETE", `${defaultConfigMapsPath}/h`);
  const { body } = await api.call("GET", `${defaultConfigMapsPath}/h?history=true`);
  const items = body.items as {
    revision: string;
    time: string;
    object?: { data: object; metadata: { resourceVersion: string } };
  }[];
  expect(items.map(({ object }) => object?.data)).toEqual([undefined, { n: "2" }, { n: "1" }]);
  expect(items[1]!.object!.metadata.resourceVersion).toBe(items[1]!.revision);
  expect(Date.parse(items[0]!.time)).toBeGreaterThanOrEqual(Date.parse(items[2]!.time));
  const short = await api.call("GET", `${defaultConfigMapsPath}/h?history=true&limit=1`);
  expect(short.body.items).toHaveLength(1);
  const { continue: token } = short.body.metadata;
  const rest = await api.call("GET", `${defaultConfigMapsPath}/h?history=true&limit=2&continue=${token}`);
  expect([rest.body.items, rest.body.metadata]).toEqual([items.slice(1), {}]);
});

test.each([
  [
    `${defaultConfigMapsPath}?at=yesterday`,
    400,
    'at: Invalid value: "yesterday": must be a revision, or a time such as 2006-01-02T15:04:05Z',
  ],
  [`${defaultConfigMapsPath}?at=999999`, 400, "at: there is no such revision yet"],
  [`${defaultConfigMapsPath}?at=2999-01-01T00:00:00Z`, 400, "at: that time is in the future"],
  [
    `${defaultConfigMapsPath}?at=2001-01-01T00:00:00Z`,
    410,
    "the history does not reach back that far; it begins with revision 1 at ",
  ],
  [`${defaultConfigMapsPath}?at=2&watch=1`, 400, "history can be read only by get and list with at"],
  [`${defaultConfigMapsPath}?at=2&resourceVersion=1`, 400, "at and resourceVersion cannot both be given"],
  ["/apis/coordination.k8s.io/v1/leases?at=2", 400, "the history has no leases"],
])("GET %s is rejected", async (path, code, message) => {
  const answer = await api.call("GET", path);
  expect(answer.code).toBe(code);
  expect(answer.body.message).toStartWith(message);
});

test("a server with history disabled rejects history requests", async () => {
  await using plain = await startServer();
  const { code, body } = await plain.call("GET", `${defaultConfigMapsPath}?at=2`);
  expect([code, body.message]).toEqual([503, "this server keeps no history"]);
});

test("a tenant cannot read the history of an earlier namespace with the same name", async () => {
  const namespace = { metadata: { name: "reused" } };
  const root = "/api/v1/namespaces/reused";
  const create = async (owner: string) => {
    expect((await api.call("POST", "/api/v1/namespaces", namespace)).code).toBe(201);
    return (await api.call("POST", `${root}/configmaps`, { metadata: { name: "c" }, data: { owner } })).body.metadata
      .resourceVersion as string;
  };
  const before = await create("former");
  await api.call("DELETE", `${root}/configmaps/c`);
  await api.call("PUT", `${root}/finalize`, { ...(await api.call("DELETE", root)).body, spec: { finalizers: [] } });
  const after = await create("present");
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/reused/rolebindings";
  await api.call("POST", rbac, {
    ...namespace,
    roleRef: { kind: "Role", name: "reused" },
    subjects: [{ kind: "User", name: "tenant" }],
  });
  const rules = [{ apiGroups: [""], resources: ["configmaps"], verbs: ["get", "list", "history"] }];
  await api.call("POST", rbac.replace("rolebindings", "roles"), { ...namespace, rules });
  const tenant = { headers: { "impersonate-user": "tenant" } };
  for (const query of ["/c?history=true", "/c?history=true&continue=AT0", "/c?at=AT", "?at=AT"]) {
    const read = async (at: string, as = {}) =>
      (await api.call("GET", `${root}/configmaps${query.replace("AT", at)}`, undefined, as)).text;
    expect(await read(before)).toContain("former");
    expect(await read(before, tenant)).not.toContain("former");
    expect(await read(after, tenant)).toContain("present");
  }
});

test("a server that was down shows nobody what was deleted before they got access", async () => {
  const own = createMemoryStorage(world);
  const setup = { path: join(directory, "gap.db"), cluster: "test", limits: { ageMsMax: 3_600_000, bytesMax: 1e9 } };
  const open = () => openArchive(setup, () => {});
  const newRecorder = () =>
    new HistoryRecorder({ revisionAtStart: Infinity, onLostWrites: async () => {}, world, storage: own, open });
  let recorder = newRecorder();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => recorder.close());
  await recorder.start();
  const restartable: History = {
    keeps: (key) => recorder.keeps(key),
    resolve: (at) => recorder.resolve(at),
    range: (ask) => recorder.range(ask),
    versions: (ask) => recorder.versions(ask),
  };
  const server = stack.use(await startServer({ world, storage: own, history: restartable }));
  await server.call("POST", secrets, { metadata: { name: "db" }, data: { former: "" } });
  await server.call("GET", `${secrets}/db?history=true`);
  await recorder.close();

  await server.call("DELETE", `${secrets}/db`);
  const bound = await server.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
    metadata: { name: "bob" },
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "User", name: "bob" }],
  });
  for (const name of ["x", "y"]) await server.call("POST", secrets, { metadata: { name } });
  await own.compact(own.revision);
  recorder = newRecorder();
  await recorder.start();
  await until(async () => (await server.call("GET", `${secrets}/db?history=true`)).body.items?.length === 2);

  const bob = { headers: { "impersonate-user": "bob" } };
  const { body } = await server.call("GET", `${secrets}?at=${own.revision}&limit=1`, undefined, bob);
  const token = {
    ...JSON.parse(atob(body.metadata.continue)),
    rv: Number(versionOf(bound)),
    start: btoa("default/db"),
  };
  const inGap = `${secrets}?at=${own.revision}&continue=${Buffer.from(JSON.stringify(token)).toString("base64url")}`;
  const [versions, page] = await Promise.all(
    [`${secrets}/db?history=true`, inGap].map((each) => server.call("GET", each, undefined, bob)),
  );
  expect([versions!.code, page!.text.includes("former"), page!.code]).toEqual([404, false, 410]);
});

describe("a password that was removed", () => {
  const rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
  const path = `${defaultConfigMapsPath}/settings`;
  const set = async (password: string) => versionOf(await api.call("PATCH", path, { data: { password } }, mergePatch));
  async function bind(kind: string, name: string, verbs: readonly string[]): Promise<void> {
    await api.call("POST", `${rbac}/roles`, {
      metadata: { name },
      rules: [{ apiGroups: [""], resources: ["configmaps"], verbs }],
    });
    await api.call("POST", `${rbac}/rolebindings`, {
      metadata: { name },
      roleRef: { kind: "Role", name },
      subjects: [{ kind, name }],
    });
  }

  test("is hidden from whoever got access later, and from everyone after a purge", async () => {
    await bind("User", "early", ["get", "list"]);
    await api.call("POST", defaultConfigMapsPath, configMap("settings"));
    const revisions = [await set("first-password"), await set("second-password")];
    await bind("User", "late", ["*"]);
    await bind("Group", "team", ["get", "list"]);
    await bind("Group", "auditors", ["get", "list", "history"]);
    revisions.push(await set("third-password"));
    const visibleTo = async (user: string, group = "system:authenticated") => {
      const paths = [
        `${path}?history=true`,
        ...revisions.flatMap((at) => [
          `${path}?history=true&continue=${Number(at) + 1}`,
          `${path}?at=${at}`,
          `${defaultConfigMapsPath}?at=${at}`,
        ]),
      ];
      const headers = { "impersonate-user": user, "impersonate-group": group };
      const answers = await Promise.all(paths.map((each) => api.call("GET", each, undefined, { headers })));
      return [...new Set(answers.flatMap(({ text }) => text.match(/\w+(?=-password)/g) ?? []))].sort().join();
    };
    expect(await visibleTo("early")).toBe("first,second,third");
    expect(await visibleTo("late")).toBe("second,third");
    expect(await visibleTo("anyone", "team")).toBe("third");
    expect(await visibleTo("anyone", "auditors")).toBe("first,second,third");

    const name = `history-purge.${Bun.SHA256.hash("/registry/configmaps/default/settings", "hex")}`;
    await api.call("POST", "/api/v1/namespaces/kube-system/configmaps", configMap(name));
    expect(await visibleTo("root", "system:masters")).toBe("third");
  });
});
