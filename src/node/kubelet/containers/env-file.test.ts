import { expect, test } from "bun:test";
import type { KubeletHost } from "../host.ts";
import { envFileValue, readEnvFiles } from "./env-file.ts";

test.each([
  ["A='1'", "1"],
  ["# A='0'\n\n  A='$x \\n # y' # note\nA='2'", "$x \\n # y"],
  ["B='one\nA=two'\r\nA='three\nfour'\n", "three\nfour"],
  ["A= '1'", ""],
  ["AB='1'\n", undefined],
])("the value of A in %j is %j", (text, value) => {
  expect(envFileValue(text, "A")).toBe(value);
});

test.each(["A=1", "A ='1'", "='1'", "A='1", "A='1' more", 'A="1"', "A"])(
  "%j is rejected, and the error does not echo the contents",
  (line) => {
    expect(() => envFileValue(`B='secret'\n${line}`, "A")).toThrow(/^couldn't parse env file: line 2 must have/);
  },
);

test.each([
  ["one file", () => "env"],
  ["many files", (index: number) => `env-${index}`],
])("fileKeyRef limits the total bytes parsed from %s", async (_, pathOf) => {
  const blob = new Blob(["\n".repeat(2 ** 20)]);
  const host = { open: async () => ({ type: "file", size: blob.size, content: blob.stream() }) };
  const env = Array.from({ length: 20 }, (_, index) => ({
    name: `V${index}`,
    valueFrom: { fileKeyRef: { volumeName: "v", path: pathOf(index), key: "A" } },
  }));
  const reading = readEnvFiles(host as unknown as KubeletHost, { name: "c", env }, () => "/v");
  await expect(reading.then(() => undefined)).rejects.toThrow("Use smaller files");
});
