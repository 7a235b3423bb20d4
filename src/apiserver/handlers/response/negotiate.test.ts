import { describe, expect, test } from "bun:test";
import { negotiateMediaType, negotiateStream, wantsPrettyPrint } from "./negotiate.ts";

const outcome = (negotiated: () => { readonly encoding: string; readonly form: string }): string => {
  try {
    const { encoding, form } = negotiated();
    return `${encoding} ${form}`;
  } catch (error) {
    return (error as Error).message;
  }
};

const check = (accept: string | null, { isList = true, hasProtobuf = true } = {}): string =>
  outcome(() => negotiateMediaType(accept, { isList, hasProtobuf }));

const refused =
  "only the following media types are accepted: application/json, application/yaml, application/vnd.kubernetes.protobuf";
const protobuf = "application/vnd.kubernetes.protobuf";
const partialList = "as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

describe("negotiateMediaType", () => {
  test.each([
    [null, "json object"],
    ["", "json object"],
    ["*/*", "json object"],
    ["application/*", "json object"],
    ["application/json", "json object"],
    ["application/yaml", "yaml object"],
    ["application/json;q=0.5, application/yaml", "yaml object"],
    ["application/json;q=0, application/yaml", "yaml object"],
    [`${protobuf}, application/json`, "protobuf object"],
    [`application/json;q=0.9, ${protobuf}`, "protobuf object"],
    [`${protobuf};q=0.1, */*`, "json object"],
    [protobuf, "protobuf object"],
    ["text/html", refused],
    ["application/json;as=Table;v=v1;g=meta.k8s.io,application/json", "json table"],
    ["application/json;as=Table;v=v9;g=meta.k8s.io,application/json", "json object"],
    ["application/json;as=Table;v=v9;g=meta.k8s.io", refused],
    [`${protobuf};as=Table;v=v1;g=meta.k8s.io`, refused],
    [`${protobuf};as=Table;v=v1;g=meta.k8s.io,application/json;as=Table;v=v1;g=meta.k8s.io`, "json table"],
    [`application/json;${partialList}`, "json metadata"],
    [`${protobuf};${partialList},application/json;${partialList},application/json`, "protobuf metadata"],
  ])("selects the list format for Accept: %s", (accept, expected) => {
    expect(check(accept)).toBe(expected);
  });

  test("custom resources have no protobuf encoding, but their metadata does", () => {
    const of = { hasProtobuf: false };
    expect(check(`${protobuf},application/json`, of)).toBe("json object");
    expect(check(protobuf, of)).toBe(refused);
    expect(check(`${protobuf};${partialList}`, of)).toBe("protobuf metadata");
  });

  test("single objects and lists have different PartialObjectMetadata kinds", () => {
    expect(check("application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io", { isList: false })).toBe(
      "json metadata",
    );
    expect(check(`application/json;${partialList}`, { isList: false })).toBe(refused);
  });
});

test.each([
  [null, "json object"],
  [`${protobuf};stream=watch`, "protobuf object"],
  [`application/yaml, ${protobuf}`, "protobuf object"],
  [
    "application/yaml",
    `only the following media types are accepted: application/json;stream=watch, ${protobuf};stream=watch`,
  ],
])("selects the watch format for Accept: %s", (accept, expected) => {
  expect(outcome(() => negotiateStream(accept, true))).toBe(expected);
});

test.each([
  ["", "kubectl/v1.36", false],
  ["", "curl/8.1", true],
  ["?pretty=true", "kubectl/v1.36", true],
  ["?pretty=0", "curl/8.1", false],
])("decides whether to pretty-print for %s %s", (query, agent, expected) => {
  expect(wantsPrettyPrint(new URL(`https://api/${query}`), new Headers({ "user-agent": agent }))).toBe(expected);
});
