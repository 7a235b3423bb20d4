import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { parseReference } from "#node/runtime/images/reference.ts";
import { registryEndpointsOf } from "#node/runtime/images/registries.ts";
import { readRegistries } from "./registries-file.ts";

const registriesFile = join(testDirectory(), "registries.yaml");

function read(yaml: string, usesOnlyMirrors = false) {
  writeFileSync(registriesFile, yaml);
  return readRegistries({ registriesFile, usesOnlyMirrors });
}

const example = `
mirrors:
  docker.io:
    endpoint: ["mirror.example.com:5000", "http://10.0.0.5/proxy/v2/"]
    rewrite: { "^library/(.*)": "hub/\${1}" }
  "10.0.0.6:5000":
    endpoint: ["http://10.0.0.6:5000"]
  quay.io:
  "*":
    endpoint: ["https://all.example.com"]
configs:
  "mirror.example.com:5000":
    auth: { auth: ${btoa("mirror:a:b")} }
  docker.io:
    auth: { identity_token: refresh }
`;
const secret = { username: "pod", password: "secret" };

test("mirrors are tried first, and a pod's pull secret is sent only to the original registry", () => {
  const mirror = { repository: "hub/busybox", mirrorOf: "docker.io" };
  expect(registryEndpointsOf(parseReference("busybox"), read(example), secret)).toEqual([
    { ...mirror, url: "https://mirror.example.com:5000/v2", credentials: { username: "mirror", password: "a:b" } },
    { ...mirror, url: "http://10.0.0.5/proxy/v2", credentials: undefined },
    { url: "https://registry-1.docker.io/v2", repository: "library/busybox", credentials: secret },
  ]);
  const own = registryEndpointsOf(parseReference("busybox"), read(example), undefined).at(-1);
  expect(own?.credentials).toEqual({ identityToken: "refresh" });
});

test.each([
  ["10.0.0.6:5000/a", false, ["http://10.0.0.6:5000/v2"]],
  ["ghcr.io/a", false, ["https://all.example.com/v2", "https://ghcr.io/v2"]],
  ["ghcr.io/a", true, ["https://all.example.com/v2"]],
  ["quay.io/a", true, ["https://quay.io/v2"]],
  ["127.0.0.1:5000/a", false, ["https://all.example.com/v2", "http://127.0.0.1:5000/v2"]],
])("resolves the registry endpoints for %s (mirrors only: %p)", (image, usesOnlyMirrors, urls) => {
  const endpoints = registryEndpointsOf(parseReference(image), read(example, usesOnlyMirrors), undefined);
  expect(endpoints.map(({ url }) => url)).toEqual(urls);
});

test.each([
  ["mirror: {}", 'unknown field "mirror"'],
  ["mirrors: { a: { endpoint: https://b } }", "endpoint"],
  ["mirrors: { a: { endpoint: [ftp://b] } }", 'mirrors[a].endpoint: "ftp://b" is not a URL'],
  ["mirrors: { a: { rewrite: { '(': b } } }", "mirrors[a].rewrite: Invalid regular expression"],
  ["configs: { 'https://a': {} }", "expected a host"],
  ["configs: { a: { auth: { username: b } } }", "configs[a].auth: set username and password"],
  ["configs: { a: { tls: { key_file: k } } }", "cert_file and key_file must be set together"],
  ["configs: { a: { tls: { ca_file: absent.pem } } }", "absent.pem cannot be read"],
  ["configs: { a: { tls: { ca_file: registries.yaml } } }", "is not in PEM format"],
])("%s is rejected", (yaml, message) => {
  expect(() => read(yaml)).toThrow(message);
});
