import { describe, expect, test } from "bun:test";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { loadKubeconfig } from "./io.ts";
import { connectionOf, type KubeconfigOverrides, parseKubeconfigDocument } from "./kubeconfig.ts";
import { testDirectory } from "#test/support/test-directory.ts";

const parseKubeconfig = (source: string, overrides?: KubeconfigOverrides) =>
  connectionOf(parseKubeconfigDocument(source), overrides);

const text = `
apiVersion: v1
kind: Config
current-context: kubun
contexts:
- name: kubun
  context: {cluster: here, user: admin, namespace: team}
- name: other
  context: {cluster: there, user: robot}
- name: plugin
  context: {cluster: there, user: clever}
clusters:
- name: here
  cluster: {server: "https://127.0.0.1:6443", certificate-authority-data: ${btoa("CA PEM")}}
- name: there
  cluster: {server: "https://there:6443", certificate-authority: ca.crt, tls-server-name: name}
users:
- name: admin
  user: {client-certificate-data: ${btoa("CERT PEM")}, client-key-data: ${btoa("KEY PEM")}}
- name: robot
  user: {tokenFile: token}
- name: clever
  user: {exec: {command: aws}}
`;

describe("parseKubeconfig", () => {
  test("reads the current context, with inline certificates", () => {
    expect(parseKubeconfig(text)).toMatchObject({
      context: "kubun",
      server: "https://127.0.0.1:6443",
      namespace: "team",
      ca: { type: "inline", pem: "CA PEM" },
      clientCertificate: { type: "inline", pem: "CERT PEM" },
      clientKey: { type: "inline", pem: "KEY PEM" },
      insecureSkipTlsVerify: false,
    });
  });

  test("reads another context, with file references", () => {
    const connection = parseKubeconfig(text, { context: "other" });
    expect(connection).toMatchObject({
      ca: { type: "file", path: "ca.crt" },
      tokenFile: "token",
      tlsServerName: "name",
    });
  });

  const mistakes: readonly (readonly [string, string | undefined, string])[] = [
    [text, "nowhere", 'context "nowhere" does not exist'],
    [text, "plugin", "credential plugin"],
    ["clusters: []", undefined, "current-context is not set"],
    ["[]", undefined, "not a mapping"],
    ["{", undefined, "not valid YAML"],
    [
      "current-context: a\ncontexts: [{name: a, context: {cluster: c}}]\nclusters: [{name: c}]",
      undefined,
      "has no server",
    ],
  ];
  for (const [source, context, message] of mistakes) {
    test(`fails with ${message}`, () => expect(() => parseKubeconfig(source, { context })).toThrow(message));
  }
});

const directory = testDirectory();

test("loadKubeconfig resolves relative file paths, and reports an unreadable file by name", async () => {
  const path = join(directory, "config");
  await writeFile(path, text);
  await expect(loadKubeconfig(path, { context: "other" })).rejects.toThrow(/cannot read .*(ca\.crt|token)/);
  await writeFile(join(directory, "ca.crt"), "CA");
  await writeFile(join(directory, "token"), "secret\n");
  const { connection } = await loadKubeconfig(path, { context: "other" });
  expect(connection.server).toBe("https://there:6443");
});
