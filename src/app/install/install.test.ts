import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { mergeSettings } from "./install.ts";
import { formatUnit, unitBinaryPath } from "./unit.ts";

test("flags override the config file, and both override saved settings; paths become absolute, and no token is saved", () => {
  const config = join(testDirectory(), "config.yaml");
  writeFileSync(config, "nodeName: file\nmaxPods: 5\ntoken: secret\n");
  const saved = { nodeName: "saved", maxPods: 1, label: ["a=b"] };
  const flags = { config, nodeName: "flag", label: [], dataDir: "data", tokenFile: "token" };
  expect(mergeSettings(saved, flags)).toEqual({ ...saved, nodeName: "flag", maxPods: "5", dataDir: resolve("data") });
});

test("the static pod directory and a snapshot directory become absolute, but an S3 target is unchanged", () => {
  expect(mergeSettings({}, { podManifestPath: "pods", snapshotTarget: "snapshots" })).toEqual({
    podManifestPath: resolve("pods"),
    snapshotTarget: resolve("snapshots"),
  });
  expect(mergeSettings({}, { snapshotTarget: "s3://bucket/prefix" })).toEqual({ snapshotTarget: "s3://bucket/prefix" });
});

test('the log paths "off" and "-" are not treated as file names', () => {
  const flags = { auditLogPath: "off", accessLogPath: "-" };
  expect(mergeSettings({}, flags)).toEqual(flags);
});

test.each(["/usr/local/bin/agent", '/opt/my "own" 100%/agent'])(
  "the binary path %s round-trips through the systemd unit",
  (binary) => {
    expect(unitBinaryPath(formatUnit({ binary, command: "up", dataDirectory: "/data" }))).toBe(binary);
  },
);

test("a systemd unit written by another tool yields no binary to remove", () => {
  expect(unitBinaryPath("[Service]\nExecStart=/bin/sh -c agent\n")).toBeUndefined();
});
