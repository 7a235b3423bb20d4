/**
 * Looks for requests whose time grows faster than their size.
 *
 *   FUZZ_TIME=pods bun test test/fuzz/time     all lists and maps of the kinds whose plural begins so
 *   FUZZ_TIME= bun test test/fuzz/time         of all kinds (some minutes)
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { resolveStructType } from "#api/index.ts";
import { kindSamples } from "../../conformance/kinds/samples/index.ts";
import type { KindSample } from "../../conformance/kinds/samples/sample.ts";
import { serviceAccount } from "../../integration/apiserver/fixtures.ts";
import { startServer, type TestServer } from "../../integration/apiserver/harness.ts";
import { type Collection, collectionsOf, withFilledCollection } from "./fill.ts";
import { superlinearGrowth } from "./growth.ts";
import { fuzzInputGroups } from "./inputs.ts";

let api: TestServer;
beforeAll(async () => {
  api = await startServer();
  await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
});
afterAll(() => api[Symbol.asyncDispose]());

describe.each(Object.entries(fuzzInputGroups))("%s", (_, { inputs: own, bytes }) => {
  test.each(Object.entries(own))("processing time grows at most linearly: %s", async (_what, input) => {
    expect(await superlinearGrowth(input(api), bytes)).toBeUndefined();
  });
});

const collectionBytes = 400 * 1024;
const chosen = process.env["FUZZ_TIME"];
/** Without FUZZ_TIME, only every nth collection is tested. */
const stride = chosen === undefined ? 6 : 1;

const seen = new Set(["meta/v1.ManagedFieldsEntry"]);
const collections = kindSamples
  .filter(({ definition }) => definition === undefined)
  .flatMap((sample) => collectionsOf(resolveStructType(sample.resource.type), seen).map((each) => ({ sample, each })))
  .filter(({ sample }) => sample.resource.plural.startsWith(chosen ?? ""))
  .filter((_, index) => index % stride === 0);

describe("list and map fields of API kinds", () => {
  test.each(collections.map((of) => [`${of.sample.resource.plural} ${of.each.path.join(".")}`, of] as const))(
    "processing time grows at most linearly: %s",
    async (_, { sample, each }) => {
      expect(await superlinearGrowth((bytes) => create(sample, each, bytes), collectionBytes)).toBeUndefined();
    },
  );
});

async function create(sample: KindSample, collection: Collection, bytes: number): Promise<void> {
  const { group, version, plural, namespaced } = sample.resource;
  const root = group === "" ? `/api/${version}` : `/apis/${group}/${version}`;
  const path = `${root}${namespaced ? "/namespaces/default" : ""}/${plural}?dryRun=All`;
  const lengthOf = (count: number) => JSON.stringify(withFilledCollection(sample, collection, count)).length;
  const each = Math.max((lengthOf(20) - lengthOf(10)) / 10, 1);
  const { code, text } = await api.call(
    "POST",
    path,
    withFilledCollection(sample, collection, Math.ceil(bytes / each)),
  );
  if (code >= 500) throw new Error(text.slice(0, 500));
}
