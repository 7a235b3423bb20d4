/** Puts inherited names into the keys and strings of every kind. The API must respond as it does to other words. */
import { afterAll, expect, test } from "bun:test";
import { resolveStructType } from "#api/index.ts";
import { kindSamples } from "../../conformance/kinds/samples/index.ts";
import { withTypeMetaDefaults } from "../../conformance/kinds/samples/sample.ts";
import { serviceAccount } from "../../integration/apiserver/fixtures.ts";
import { startServer } from "../../integration/apiserver/harness.ts";
import { collectionsOf, withFilledCollection } from "../time/fill.ts";
import { inheritedNames, withOrdinaryNames } from "./names.ts";

const api = await startServer();
afterAll(() => api[Symbol.asyncDispose]());
await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);

/** Yields the JSON text with one string replaced. Skips a string if `seen` has it together with the text before it. */
function* mutationsOf(json: string, seen: Set<string>): Generator<string> {
  for (const { 0: string, index } of json.matchAll(/"(?:[^"\\]|\\.)*"/g)) {
    const end = index + string.length;
    const position = json.slice(Math.max(0, index - 24), end);
    if (seen.has(position)) continue;
    seen.add(position);
    for (const name of inheritedNames) yield `${json.slice(0, index)}"${name}"${json.slice(end)}`;
  }
}

const seenTypes = new Set<string>();
const builtIn = kindSamples.filter(({ definition }) => definition === undefined);

test.each(builtIn.map((sample) => [sample.resource.plural, sample] as const))(
  "%s treat inherited property names like other names",
  async (plural, sample) => {
    const { group, version, namespaced, type } = sample.resource;
    const path = `${group ? `/apis/${group}` : "/api"}/${version}${namespaced ? "/namespaces/default" : ""}/${plural}`;
    const create = async (json: string) => {
      const { code, body } = await api.call("POST", `${path}?dryRun=All`, JSON.parse(json));
      return [code, body.details?.causes?.length];
    };
    const others = collectionsOf(resolveStructType(type), seenTypes).map((each) =>
      withFilledCollection(sample, each, 1),
    );
    const seen = new Set<string>();
    for (const object of [withTypeMetaDefaults(sample.resource, sample.valid), ...others]) {
      for (const json of mutationsOf(JSON.stringify(object), seen)) {
        expect(await create(json), json).toEqual(await create(withOrdinaryNames(json)));
      }
    }
  },
);
