/** Creates, changes and deletes an object of each kind in a running API server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { encodeBody, groupVersion, selectableFieldNames } from "#api/index.ts";
import { applyMergePatch } from "#api/patch/merge-patch.ts";
import { guaranteedFieldsOf } from "#scripts/upstream/stored-kinds.ts";
import { jsonPatch, mergePatch, strategicPatch } from "../../integration/apiserver/fixtures.ts";
import { startServer, type TestResponse, type TestServer } from "../../integration/apiserver/harness.ts";
import type { UntypedJson } from "./harness.ts";
import { kindSamples } from "./samples/index.ts";
import { withTypeMetaDefaults, type KindSample } from "./samples/sample.ts";

const table = { headers: { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" } };
/** Otherwise some kinds wait until the garbage collector has orphaned their dependents. */
const background = { propagationPolicy: "Background", gracePeriodSeconds: 0 };
const protobuf = { headers: { "content-type": "application/vnd.kubernetes.protobuf" } };

describe.each(kindSamples.map((each) => [`${each.resource.plural}.${groupVersion(each.resource)}`, each] as const))(
  "%s",
  (_, sample) => {
    const { resource } = sample;
    const server = new SampleServer(sample);
    beforeAll(() => server.start());
    afterAll(() => server.stop());

    test("is in the discovery documents with its subresources", async () => {
      const list = await server.api.call("GET", server.root);
      const entry = list.body.resources.find(({ name }: UntypedJson) => name === resource.plural);
      expect(entry).toMatchObject({
        kind: resource.kind,
        namespaced: resource.namespaced,
        singularName: resource.singular,
        verbs: [...resource.verbs].toSorted(),
      });
      for (const { name, kind } of resource.subresources) {
        expect(list.body.resources).toContainEqual(
          expect.objectContaining({ name: `${resource.plural}/${name}`, kind }),
        );
      }
    });

    test("has a schema in OpenAPI for kubectl explain", async () => {
      const { body } = await server.api.call("GET", `/openapi/v3${server.root}`);
      const schemas = Object.values(body.components.schemas as Record<string, UntypedJson>);
      const { group, version, kind } = resource;
      const schema = schemas.find((each) =>
        each["x-kubernetes-group-version-kind"]?.some((gvk: UntypedJson) =>
          Bun.deepEquals(gvk, { group, version, kind }),
        ),
      );
      expect(Object.keys(schema.properties)).toEqual(expect.arrayContaining(["apiVersion", "kind", "metadata"]));
      expect(body.paths[server.template]).toBeDefined();
    });

    test("can be created once and read", async () => {
      accepted(await server.create(server.first, "?dryRun=All"), 201);
      expect((await server.get(server.first)).code).toBe(404);
      const { body } = accepted(await server.create(server.first), 201);
      expect(body.metadata.uid).toBeString();
      expect(body.metadata.generation).toBe(resource.hasGeneration ? 1 : undefined);
      expect((await server.get(server.first)).body).toEqual(body);
      const again = await server.create(server.first);
      expect([again.code, again.body.reason]).toEqual([409, "AlreadyExists"]);
    });

    test("is unchanged by a Go client round trip", async () => {
      if (resource.custom) return;
      const { body: stored } = await server.get(server.first);
      // Protobuf includes Go's empty structs and zero values.
      const body = encodeBody(stored, "application/vnd.kubernetes.protobuf");
      const url = `https://api.test${server.pathOf(stored)}?dryRun=All`;
      const response = await server.api.server.handle(
        new Request(url, { method: "PUT", body, ...protobuf }),
        server.user,
      );
      const { message, metadata } = (await response.json()) as UntypedJson;
      expect(response.ok ? metadata.generation : message).toBe(stored.metadata.generation);
    });

    test("causes no server error if a field is missing", async () => {
      for (const object of withoutOneField(server.second)) {
        const { code, body } = await server.create(object, "?dryRun=All");
        expect(code < 500 ? undefined : [body.message, object]).toBeUndefined();
      }
    });

    test.each([...guaranteedFieldsOf(resource)])("always has %s, which its type requires", async (field) => {
      const removal = field.split(".").reduceRight<UntypedJson>((inner, key) => ({ [key]: inner }), null);
      const path = server.pathOf(server.first);
      const responses = [
        accepted(await server.get(server.first)),
        await server.create(applyMergePatch(structuredClone(server.second), removal), "?dryRun=All"),
        await server.api.call("PATCH", `${path}?dryRun=All`, removal, mergePatch),
        await server.api.call("PATCH", `${path}/status?dryRun=All`, removal, mergePatch),
      ];
      for (const { code, body } of responses) {
        expect(code).toBeLessThan(500);
        if (code < 300) expect(body).toHaveProperty(field, expect.anything());
      }
    });

    test("can be created from protobuf with the same result", async () => {
      if (resource.custom) return void accepted(await server.create(server.second), 201);
      const bytes = encodeBody(server.second, "application/vnd.kubernetes.protobuf");
      const request = new Request(`https://api.test${server.path}`, { method: "POST", body: bytes, ...protobuf });
      const response = await server.api.server.handle(request, server.user);
      const created = (await response.json()) as UntypedJson;
      expect(response.status).toBe(201);
      await server.api.call("DELETE", server.pathOf(server.second), background);
      await server.finish(server.second);
      const { body } = await server.create(server.second);
      for (const each of [created, body]) delete each.metadata;
      expect(comparable(created)).toMatchObject(comparable(body));
    });

    test("can be listed with selectors, in pages and as a table", async () => {
      const names = async (query: string) =>
        (await server.api.call("GET", `${server.path}?${query}`)).body.items.map(
          ({ metadata }: UntypedJson) => metadata.name,
        );
      const { name } = server.first.metadata;
      expect(await names("labelSelector=sample=yes")).toContain(name);
      expect(await names("labelSelector=sample=no")).toEqual([]);
      expect(await names(`fieldSelector=metadata.name=${encodeURIComponent(name)}`)).toEqual([name]);
      for (const field of selectableFieldNames(resource)) {
        const { code } = await server.api.call("GET", `${server.path}?fieldSelector=${field}=no-such-value`);
        expect(code).toBe(200);
      }
      const unknown = await server.api.call("GET", `${server.path}?fieldSelector=spec.no=such`);
      expect([unknown.code, unknown.body.message]).toEqual([400, "field label not supported: spec.no"]);
      const page = (await server.api.call("GET", `${server.path}?limit=1`)).body;
      expect(page.items).toHaveLength(1);
      const rest = await server.api.call("GET", `${server.path}?continue=${page.metadata.continue}`);
      expect(rest.body.items.length).toBe(page.metadata.remainingItemCount);
      const { body } = await server.api.call("GET", server.path, undefined, table);
      expect(body.columnDefinitions.map((column: UntypedJson) => column.name)).toEqual(
        resource.columns.map((each) => each.name),
      );
      expect(body.rows.length).toBe(page.metadata.remainingItemCount + 1);
      for (const { cells } of body.rows) expect(cells).toHaveLength(resource.columns.length);
    });

    test("an invalid object is rejected with all causes", async () => {
      const [first] = sample.invalid;
      if (!first) return;
      const [, change, errors] = first;
      const object = structuredClone(server.first);
      change(object);
      const { code, body } = await server.create(object, "?dryRun=All");
      expect([code, body.reason]).toEqual([422, "Invalid"]);
      expect(body.details.causes).toHaveLength(errors.length);
    });

    test("accepts all types of patches", async () => {
      const path = server.pathOf(server.first);
      const annotate = (value: string) => ({ metadata: { annotations: { sample: value } } });
      const annotation = (answer: TestResponse) => accepted(answer).body.metadata.annotations.sample;
      expect(annotation(await server.api.call("PATCH", path, annotate("m"), mergePatch))).toBe("m");
      const strategic = await server.api.call("PATCH", path, annotate("s"), strategicPatch);
      if (resource.custom) expect(strategic.code).toBe(415);
      else expect(annotation(strategic)).toBe("s");
      const operations = [{ op: "replace", path: "/metadata/annotations/sample", value: "j" }];
      expect(annotation(await server.api.call("PATCH", path, operations, jsonPatch))).toBe("j");
    });

    test("watchers see an update, and an update with an old resourceVersion is rejected", async () => {
      const before = (await server.get(server.first)).body;
      const watch = await server.api.watch(
        `${server.path}?resourceVersion=${before.metadata.resourceVersion}&fieldSelector=metadata.name=${encodeURIComponent(before.metadata.name)}`,
      );
      const patched = await server.api.call(
        "PATCH",
        server.pathOf(server.first),
        sample.change ?? { metadata: { labels: { more: "1" } } },
        mergePatch,
      );
      accepted(patched);
      if (sample.change) expect(patched.body).toMatchObject(sample.change);
      // A Deployment's generation also counts the three changes to its annotations above.
      const generation = (resource.kind === "Deployment" ? 4 : 1) + (sample.change ? 1 : 0);
      if (resource.hasGeneration) expect(patched.body.metadata.generation).toBe(generation);
      expect(await watch.next()).toMatchObject({ type: "MODIFIED", object: patched.body });
      watch.close();
      const late = await server.api.call("PUT", server.pathOf(server.first), before);
      expect([late.code, late.body.reason]).toEqual([409, "Conflict"]);
      const same = await server.api.call("PUT", server.pathOf(server.first), patched.body);
      expect(same.body).toEqual(patched.body);
    });

    test("the status is updated separately", async () => {
      const { status } = sample;
      if (!status) return;
      const path = `${server.pathOf(server.first)}/status`;
      const before = (await server.get(server.first)).body;
      const written = await server.api.call(
        "PATCH",
        path,
        { status, metadata: { annotations: { by: "status" } } },
        mergePatch,
      );
      accepted(written);
      expect(written.body).toMatchObject({ status });
      // For some kinds, a status update can change annotations.
      const by = resource.prepareForStatusUpdate ? "status" : undefined;
      expect(written.body.metadata.annotations?.by).toBe(by);
      expect(written.body.spec).toEqual(before.spec);
      expect(written.body.metadata.generation).toBe(before.metadata.generation);
      const ordinary = await server.api.call("PATCH", server.pathOf(server.first), { status: null }, mergePatch);
      expect(ordinary.body.status).toEqual(written.body.status);
      const whole = await server.api.call("PUT", path, { ...written.body, spec: undefined });
      expect([whole.code, whole.body.status]).toEqual([200, written.body.status]);
      expect((await server.api.call("GET", path)).body.status).toEqual(written.body.status);
    });

    test("supports delete and deletecollection, and emits watch events", async () => {
      const { resourceVersion } = (await server.api.call("GET", server.path)).body.metadata;
      const watch = await server.api.watch(
        `${server.path}?resourceVersion=${resourceVersion}&fieldSelector=metadata.name=${server.first.metadata.name}`,
      );
      const dry = await server.api.call("DELETE", `${server.pathOf(server.first)}?dryRun=All`);
      expect(dry.code).toBe(200);
      expect((await server.get(server.first)).code).toBe(200);
      const wrong = await server.api.call("DELETE", server.pathOf(server.first), { preconditions: { uid: "other" } });
      expect([wrong.code, wrong.body.reason]).toEqual([409, "Conflict"]);
      const { code } = await server.api.call("DELETE", server.pathOf(server.first), background);
      expect(code).toBe(200);
      await server.finish(server.first);
      expect((await server.get(server.first)).code).toBe(404);
      let event = await watch.next();
      while (event?.type === "MODIFIED") event = await watch.next();
      expect(event).toMatchObject({ type: "DELETED", object: { metadata: { name: server.first.metadata.name } } });
      watch.close();
      if (!resource.verbs.includes("deletecollection")) return;
      await server.api.call("DELETE", `${server.path}?labelSelector=sample=yes`, background);
      await server.finish(server.second);
      expect((await server.get(server.second)).code).toBe(404);
    });
  },
);

/** An API server for the tests of one kind. */
class SampleServer {
  readonly #sample: KindSample;
  readonly first: UntypedJson;
  readonly second: UntypedJson;
  readonly root: string;
  readonly path: string;
  readonly template: string;
  readonly user = { username: "kubernetes-admin", groups: ["system:masters"] };
  #api: TestServer | undefined;

  constructor(sample: KindSample) {
    const { resource } = sample;
    this.#sample = sample;
    const other = sample.other ?? {
      ...sample.valid,
      metadata: { ...sample.valid.metadata, name: `${sample.valid.metadata.name}-2` },
    };
    this.first = labelled(withTypeMetaDefaults(resource, sample.valid));
    this.second = labelled(withTypeMetaDefaults(resource, other));
    this.root = `${resource.group === "" ? "/api" : "/apis"}/${groupVersion(resource)}`;
    this.path = `${this.root}${resource.namespaced ? "/namespaces/default" : ""}/${resource.plural}`;
    this.template = this.path.replace("/default/", "/{namespace}/");
  }

  get api(): TestServer {
    return this.#api!;
  }

  async start(): Promise<void> {
    // A server that is not the leader runs no controller, which would change the status of an APIService at any time.
    this.#api = await startServer({ isOneOfSeveral: true });
    // Pods need a service account.
    const account = { kind: "ServiceAccount", apiVersion: "v1", metadata: { name: "default" } };
    accepted(await this.#api.call("POST", "/api/v1/namespaces/default/serviceaccounts", account), 201);
    const { definition } = this.#sample;
    if (definition === undefined) return;
    const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    const { body } = accepted(await this.#api.call("POST", definitions, definition), 201);
    const { status } = definition as UntypedJson;
    accepted(await this.#api.call("PUT", `${definitions}/${body.metadata.name}/status`, { ...body, status }));
  }

  async stop(): Promise<void> {
    await this.#api?.[Symbol.asyncDispose]();
  }

  pathOf(object: UntypedJson): string {
    return `${this.path}/${encodeURIComponent(object.metadata.name)}`;
  }

  create(object: UntypedJson, query = ""): Promise<TestResponse> {
    return this.api.call("POST", `${this.path}${query}`, object);
  }

  get(object: UntypedJson): Promise<TestResponse> {
    return this.api.call("GET", this.pathOf(object));
  }

  /** Removes the finalizers, as controllers would. */
  async finish(object: UntypedJson): Promise<void> {
    const { kind } = this.#sample.resource;
    // These have a finalizer that protects them while they are in use.
    if (["PersistentVolume", "PersistentVolumeClaim", "VolumeAttributesClass"].includes(kind)) {
      await this.api.call("PATCH", this.pathOf(object), { metadata: { finalizers: null } }, mergePatch);
    }
    if (kind !== "Namespace") return;
    const { body } = await this.get(object);
    await this.api.call("PUT", `${this.pathOf(object)}/finalize`, { ...body, spec: {} });
  }
}

function accepted(answer: TestResponse, code = 200): TestResponse {
  const refusal = answer.code < 300 ? undefined : answer.body.message;
  expect([answer.code, refusal]).toEqual([code, undefined]);
  return answer;
}

function* withoutOneField(value: UntypedJson): Generator<UntypedJson> {
  if (typeof value !== "object" || value === null) return;
  if (Array.isArray(value)) {
    for (const [index, each] of value.entries())
      for (const less of withoutOneField(each)) yield value.with(index, less);
    return;
  }
  for (const [key, each] of Object.entries(value)) {
    for (const less of [undefined, ...withoutOneField(each)]) yield { ...value, [key]: less };
  }
}

function labelled(object: UntypedJson): UntypedJson {
  return { ...object, metadata: { ...object.metadata, labels: { ...object.metadata.labels, sample: "yes" } } };
}

/** Removes values that the server allocates, times, and empty metadata, which protobuf adds. */
function comparable(object: UntypedJson): UntypedJson {
  const isChosen = (key: string): boolean =>
    ["clusterIP", "clusterIPs", "nodePort", "lastPhaseTransitionTime", "lastTransitionTime", "timeAdded"].includes(key);
  const text = JSON.stringify(object, (key, value: unknown) =>
    isChosen(key) || (key === "metadata" && Bun.deepEquals(value, {})) ? undefined : value,
  );
  return JSON.parse(text.replaceAll(/[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/g, "uid"));
}
