import { expect, test } from "bun:test";
import { decodeHelmRelease, latestReleaseSecret, helmReleaseBytesMax } from "./helm.ts";

const encode = (bytes: Uint8Array) => btoa(Buffer.from(bytes).toString("base64"));
const record = {
  chart: { metadata: { name: "wiki", version: "1.2.0", appVersion: 7 } },
  info: { last_deployed: "2026-01-02T03:00:00Z" },
  config: { password: "secret" },
};

test("a release is decoded with or without compression, and without its values", async () => {
  const json = Buffer.from(JSON.stringify(record));
  for (const bytes of [json, Bun.gzipSync(json)]) {
    expect(await decodeHelmRelease(encode(bytes))).toEqual({
      chart: "wiki",
      chartVersion: "1.2.0",
      appVersion: undefined,
      deployedAt: "2026-01-02T03:00:00Z",
    });
  }
});

test("malformed, truncated and oversized releases are rejected", async () => {
  const truncated = Bun.gzipSync(JSON.stringify(record)).subarray(0, 30);
  const oversized = Bun.gzipSync(JSON.stringify(record) + " ".repeat(helmReleaseBytesMax), { level: 1 });
  for (const data of ["", "%", encode(truncated), encode(oversized)])
    expect(await decodeHelmRelease(data)).toBeUndefined();
});

test("revisions are ordered by number", () => {
  const records = ["wiki 9", "wiki 10", "blog 11"].map((text) => {
    const [name = "", version = ""] = text.split(" ");
    return { metadata: { labels: { name, version } } };
  });
  expect(latestReleaseSecret(records, "wiki")).toBe(records[1]);
});
