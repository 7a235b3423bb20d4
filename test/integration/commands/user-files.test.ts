/** Every reader of a user's file takes the encodings that editors write, and names the cause of a refusal. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readKubeconfig } from "#api/client/io.ts";
import { decodeBody, yamlMediaType } from "#api/index.ts";
import { file as readFlagFile } from "#app/config/flags/read-flag.ts";
import { readConfigFile } from "#app/config/user-files/config-file.ts";
import { readJoinToken } from "#cli/commands/node/join-token.ts";
import { readDataSources } from "#cli/commands/objects/create/data-sources.ts";
import { systemFiles } from "#cli/system/files.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { readResticPasswords } from "#features/backup/cli/target.ts";
import { readEnvFile } from "#features/compose/api/load/dotenv.ts";
import { localFiles } from "#features/compose/cli/local-files.ts";
import { parseSettingsChange } from "#features/deploy/cli/application.ts";
import { testDirectory } from "../../support/test-directory.ts";

const { io } = bufferIo({ files: systemFiles });
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, "utf16le");
const encodings = {
  "UTF-8 with a mark": (text: string) => Buffer.from(`\uFEFF${text}`),
  "UTF-16LE": utf16,
  "UTF-16BE": (text: string) => utf16(text).swap16(),
};

function save(content: Uint8Array | string): string {
  const path = join(testDirectory(), "file");
  writeFileSync(path, content);
  return path;
}

const readDeployEnv = (path: string) =>
  parseSettingsChange([], { host: [], env: [], volume: [], unset: [], envFile: [path] }).env;
const readKubectlEnv = (path: string) => readDataSources(io, { fromLiteral: [], fromFile: [], fromEnvFile: [path] });

describe.each<[string, string, (path: string) => unknown]>([
  ["a manifest", "a: café\r\n", (path) => systemFiles.readText(path, io.signal)],
  ["a kubeconfig", "current-context: café\r\n", readKubeconfig],
  ["--config", "dataDir: /café\r\n", (path) => readConfigFile(path)],
  ["a certificate", "café\r\n", (path) => readFlagFile(path, "--datastore-cafile")],
  ["--token-file", "café\r\n", (tokenFile) => readJoinToken({ tokenFile } as never)],
  [".env", "A=café\r\n", (path) => readEnvFile(localFiles, path, {})],
  ["deploy --env-file", "A=café\r\n", readDeployEnv],
  ["--from-env-file", "A=café\r\n", readKubectlEnv],
])("%s", (_, text, read) => {
  const attempt = (path: string) => Promise.try(read, path);

  test.each(Object.entries(encodings))("gives the same result in %s", async (_, encode) => {
    expect(await attempt(save(encode(text)))).toEqual(await attempt(save(text)));
  });

  test("is refused in a legacy encoding, or in UTF-16 without a mark", async () => {
    const path = save(Buffer.from(`\n${text}`, "latin1"));
    await expect(attempt(path)).rejects.toThrow(`${path}: line 2 is not valid UTF-8`);
    await expect(attempt(save(Buffer.from("A=1", "utf16le")))).rejects.toThrow("UTF-16 without a byte order mark");
  });

  test("is refused if it never ends", () => expect(attempt("/dev/zero")).rejects.toThrow("/dev/zero is larger than"));
});

test("a YAML body is read in UTF-16, and refused in a legacy encoding", () => {
  const text = "{apiVersion: v1, kind: ConfigMap, data: {a: café}}";
  const decode = (bytes: Uint8Array) => decodeBody({ bytes, contentType: yamlMediaType }).object;
  expect(decode(utf16(text))).toMatchObject({ data: { a: "café" } });
  expect(() => decode(Buffer.from(text, "latin1"))).toThrow("line 1 is not valid UTF-8");
});

test.each(["export A=1", "A = 1"])("a literal env file refuses the name in %j", async (line) => {
  for (const read of [readDeployEnv, readKubectlEnv])
    await expect(Promise.try<unknown, []>(() => read(save(`# first\n${line}`)))).rejects.toThrow(
      ":2: expected NAME=VALUE",
    );
});

test("a literal env file with old Mac line ends is not read as one line", () => {
  expect(() => readDeployEnv(save("A=1\rB=2\r"))).toThrow(":1: a line ends in CR");
});

test("deeply nested expressions are refused", () => {
  const path = save(`A=${"${B:-".repeat(50_000)}${"}".repeat(50_000)}`);
  expect(() => readEnvFile(localFiles, path, {})).toThrow("nested more than 100 deep");
});

test("--config keeps the text of its values, and refuses a duplicate key", () => {
  const text = "label: {firmware: 1.10, rack: 007, on: no}\nnodeName: 1e3\napiOnly: yes";
  expect(readConfigFile("f", text)).toEqual({
    label: ["firmware=1.10", "rack=007", "on=no"],
    nodeName: "1e3",
    apiOnly: true,
  });
  expect(() => readConfigFile("f", "label: [a=1]\nlabel: [b=2]")).toThrow('line 2: the key "label" appears twice');
});

describe("a backup password", () => {
  const formsOf = (content: Uint8Array) => readResticPasswords({ passwordFile: save(content) });

  test.each(Object.entries(encodings))("in %s is the typed one, and the file's bytes are tried too", (_, encode) => {
    expect(formsOf(encode("horse")).slice(0, 2)).toEqual([btoa("horse"), encode("horse").toBase64()]);
  });

  test("may be binary", () => expect(formsOf(Uint8Array.of(0xe4, 0, 1))[0]).toBe("5AAB"));
});
