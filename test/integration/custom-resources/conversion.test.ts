/** Conversion between versions with a webhook. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { mergePatch } from "../apiserver/fixtures.ts";
import type { TestCluster } from "../controllers/cluster.ts";
import {
  preserveUnknownSchema,
  createCrd,
  thingCrd,
  crdCollectionPath,
  codeAndMessageOf,
  specSchema,
  startCustomCluster,
  stringJsonSchema,
  thing,
  thingsPath,
  crdVersion,
} from "./definitions.ts";

// oxlint-disable-next-line typescript/no-explicit-any
type Converted = any;

let cluster: TestCluster;
let server: Server;
let caBundle = "";
/** The webhook's behavior by path. Each test uses its own path. */
const webhooks = new Map<string, (objects: Converted[], apiVersion: string) => object>();
let asked = 0;

beforeAll(async () => {
  const nowMs = Date.now();
  const ca = await createCa({ commonName: "conversion", nowMs, validDays: 2 });
  const names = { dnsNames: ["localhost"], ipAddresses: ["127.0.0.1"] };
  const own = await issueCertificate(ca, { commonName: "hook", ...names, usages: ["server"], nowMs, validDays: 2 });
  caBundle = btoa(ca.certificate);
  server = createServer({ key: own.key, cert: own.certificate }, (request, response) => {
    let body = "";
    request.on("data", (chunk) => (body += String(chunk)));
    request.on("end", () => {
      asked++;
      const { apiVersion, kind, request: review } = JSON.parse(body);
      const answer = webhooks.get(request.url!.split("?")[0])!(review.objects, review.desiredAPIVersion);
      response.end(JSON.stringify({ apiVersion, kind, response: { uid: review.uid, ...answer } }));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cluster = await startCustomCluster();
});

afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  server.closeAllConnections();
  server.close();
});

/** v1 has `spec.hostPort`, v2 has `spec.host` and `spec.port`. */
const v1 = crdVersion("v1", specSchema({ hostPort: stringJsonSchema }));
const v2 = crdVersion("v2", specSchema({ host: stringJsonSchema, port: stringJsonSchema }), {
  selectableFields: [{ jsonPath: ".spec.host" }],
});

function split(objects: Converted[], apiVersion: string): object {
  const convertedObjects = objects.map((object) => {
    const { spec } = object;
    const [host, port] = (spec.hostPort ?? "").split(":");
    const next = apiVersion.endsWith("/v2") ? { host, port } : { hostPort: `${spec.host}:${spec.port}` };
    return { ...object, apiVersion, spec: next };
  });
  return { result: { status: "Success" }, convertedObjects };
}

async function defineConverted(group: string, convert = split): Promise<void> {
  webhooks.set(`/${group}`, convert);
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/${group}`;
  const webhook = { clientConfig: { url, caBundle }, conversionReviewVersions: ["v1"] };
  await createCrd(cluster, thingCrd(group, [v1, v2], { conversion: { strategy: "Webhook", webhook } }));
}

const first = { spec: { hostPort: "a:1" } };

describe("CustomResourceConversionWebhook", () => {
  test("should be able to convert from CR v1 to CR v2", async () => {
    const group = "convert.example.com";
    await defineConverted(group);
    const made = await cluster.api.call("POST", thingsPath(group), thing(group, "a", first));
    const { body } = await cluster.api.call("GET", `${thingsPath(group, "v2")}/a`);
    expect(body).toEqual({ ...made.body, apiVersion: `${group}/v2`, spec: { host: "a", port: "1" } });
    const changed = await cluster.api.call(
      "PATCH",
      `${thingsPath(group, "v2")}/a`,
      { spec: { port: "2" } },
      mergePatch,
    );
    expect([changed.body.apiVersion, changed.body.spec]).toEqual([`${group}/v2`, { host: "a", port: "2" }]);
    expect((await cluster.api.call("GET", `${thingsPath(group)}/a`)).body.spec).toEqual({ hostPort: "a:2" });
  });

  test("should be able to convert a non homogeneous list of CRs", async () => {
    const group = "lists.example.com";
    await defineConverted(group);
    await cluster.api.call("POST", thingsPath(group), thing(group, "a", first));
    const stored = [
      { ...v1, storage: false },
      { ...v2, storage: true },
    ];
    await cluster.api.call("PATCH", `${crdCollectionPath}/things.${group}`, { spec: { versions: stored } }, mergePatch);
    await cluster.api.call(
      "POST",
      thingsPath(group, "v2"),
      thing(group, "b", { spec: { host: "b", port: "2" } }, "v2"),
    );
    const specs = async (of: string, query = "") =>
      (await cluster.api.call("GET", thingsPath(group, of) + query)).body.items.map((each: Converted) => each.spec);
    expect(await specs("v1")).toEqual([{ hostPort: "a:1" }, { hostPort: "b:2" }]);
    expect(await specs("v2")).toEqual([
      { host: "a", port: "1" },
      { host: "b", port: "2" },
    ]);
    expect(await specs("v2", "?fieldSelector=spec.host=a")).toEqual([{ host: "a", port: "1" }]);
    const before = asked;
    expect(await specs("v2", "?limit=1")).toEqual([{ host: "a", port: "1" }]);
    // Converted objects are cached while they are current.
    expect(asked).toBe(before);
  });
});

test("a watch delivers all events in order, converted to the requested version", async () => {
  const group = "watched.example.com";
  await defineConverted(group);
  await cluster.api.call("POST", thingsPath(group), thing(group, "a", first));
  const events = await cluster.api.watch(`${thingsPath(group, "v2")}?fieldSelector=spec.host=a`);
  const change = (hostPort: string) =>
    cluster.api.call("PATCH", `${thingsPath(group)}/a`, { spec: { hostPort } }, mergePatch);
  for (const hostPort of ["a:2", "b:3", "a:4"]) await change(hostPort);
  await cluster.api.call("DELETE", `${thingsPath(group)}/a`);
  const seen = [];
  while (seen.length < 5) {
    const { type, object } = (await events.next())!;
    seen.push([type, object.apiVersion, object.spec.port]);
  }
  events.close();
  expect(seen.map(([type, , port]) => `${type} ${port}`)).toEqual([
    "ADDED 1",
    "MODIFIED 2",
    "DELETED 2",
    "ADDED 4",
    "DELETED 4",
  ]);
  expect(new Set(seen.map(([, apiVersion]) => apiVersion))).toEqual(new Set([`${group}/v2`]));
});

describe("the conversion webhook", () => {
  test.each<[why: string, convert: typeof split, expected: string]>([
    ["reports a failure", () => ({ result: { status: "Failed", message: "not today" } }), "failed: not today"],
    [
      "omits an object",
      () => ({ result: { status: "Success" }, convertedObjects: [] }),
      "returned 0 objects, expected 1",
    ],
    [
      "does nothing",
      (objects) => ({ result: { status: "Success" }, convertedObjects: objects }),
      "returned invalid converted object at index 0: invalid groupVersion (expected GROUP/v2, received GROUP/v1)",
    ],
    [
      "renames an object",
      (objects, apiVersion) => ({
        result: { status: "Success" },
        convertedObjects: objects.map((each) => ({ ...each, apiVersion, metadata: { ...each.metadata, name: "b" } })),
      }),
      "returned invalid converted object at index 0: must have the same name: a != b",
    ],
  ])("fails the request if it %s", async (why, convert, expected) => {
    const group = `${why.replaceAll(" ", "-")}.example.com`;
    await defineConverted(group, convert);
    await cluster.api.call("POST", thingsPath(group), thing(group, "a", first));
    const [code, message] = codeAndMessageOf(await cluster.api.call("GET", `${thingsPath(group, "v2")}/a`));
    const text = `Internal error occurred: conversion webhook for ${group}/v1, Kind=Thing ${expected.replaceAll("GROUP", group)}`;
    expect([code, message]).toEqual([500, text]);
    expect((await cluster.api.call("GET", `${thingsPath(group)}/a`)).code).toBe(200);
  });

  test("can only change labels and annotations in the metadata", async () => {
    const group = "metadata.example.com";
    await defineConverted(group, (objects, apiVersion) => ({
      result: { status: "Success" },
      convertedObjects: objects.map(({ metadata, ...each }) => ({
        ...each,
        apiVersion,
        metadata: { ...metadata, labels: { of: "v2" }, finalizers: ["example.com/x"] },
      })),
    }));
    await cluster.api.call("POST", thingsPath(group), thing(group, "a"));
    const { metadata } = (await cluster.api.call("GET", `${thingsPath(group, "v2")}/a`)).body;
    expect([metadata.labels, metadata.finalizers]).toEqual([{ of: "v2" }, undefined]);
  });
});

test("without a conversion webhook, each version is pruned to its own schema", async () => {
  const group = "none.example.com";
  await createCrd(cluster, thingCrd(group, [crdVersion("v1", preserveUnknownSchema), v2]));
  const both = { spec: { hostPort: "a:1", host: "h" } };
  await cluster.api.call("POST", thingsPath(group), thing(group, "a", both));
  expect((await cluster.api.call("GET", `${thingsPath(group, "v2")}/a`)).body.spec).toEqual({ host: "h" });
  expect((await cluster.api.call("GET", `${thingsPath(group)}/a`)).body.spec).toEqual(both.spec);
});
