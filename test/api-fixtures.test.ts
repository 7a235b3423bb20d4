/**
 * Checks upstream's fixtures for every kind. JSON, YAML and protobuf must decode to the same object, which must equal
 * the JSON and encode to upstream's exact protobuf bytes. The fixtures are not checked in: KUBUN_FIXTURES points to
 * `testdata/HEAD` in k8s.io/api, and `npm run upstream` sets it.
 */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeBody, encodeBody, typeOfKind } from "#api/index.ts";
import { cannotRun } from "./support/skip.ts";

const directory = process.env["KUBUN_FIXTURES"] ?? "";

test.skipIf(cannotRun(!existsSync(directory) && "only npm run upstream downloads the API samples of upstream"))(
  "each kind's JSON, YAML and protobuf fixtures decode to the same object",
  () => {
    const bytesOf = (name: string) => new Uint8Array(readFileSync(join(directory, name)));
    let checked = 0;
    for (const name of readdirSync(directory)
      .filter((each) => each.endsWith(".json"))
      .toSorted()) {
      const json = bytesOf(name);
      const sample = JSON.parse(new TextDecoder().decode(json)) as { apiVersion?: string; kind: string };
      const [version, group = ""] = (sample.apiVersion ?? "").split("/").toReversed();
      if (!version || !typeOfKind({ group, version, kind: sample.kind })) continue;
      const base = name.slice(0, -".json".length);
      const protobuf = bytesOf(`${base}.pb`);
      const decoded = [
        decodeBody({ bytes: json, contentType: "application/json" }),
        decodeBody({ bytes: bytesOf(`${base}.yaml`), contentType: "application/yaml" }),
        decodeBody({ bytes: protobuf, contentType: "application/vnd.kubernetes.protobuf" }),
      ];
      for (const each of decoded) expect(each).toEqual({ object: sample, problems: [] } as unknown as typeof each);
      expect(encodeBody(sample, "application/vnd.kubernetes.protobuf").toHex()).toBe(protobuf.toHex());
      checked++;
    }
    console.log(`${checked} kinds`);
    expect(checked).toBeGreaterThan(80);
  },
);
