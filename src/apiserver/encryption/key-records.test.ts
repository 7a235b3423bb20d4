import { expect, test } from "bun:test";
import { decodeRecords, encodeRecord, ringKey, serverRecordKey } from "./key-records.ts";

test("the write configuration is stored under the name that the format has for it", () => {
  const ring = '{"format":1,"keys":[],"settled":{"form":"a","timeMs":1,"unreadable":[]}}';
  const server = '{"keys":[],"publicKey":"p","secretName":"s","form":"b"}';
  const records = decodeRecords([
    { key: ringKey, value: Buffer.from(ring), modRevision: 1 },
    { key: serverRecordKey("n1"), value: Buffer.from(server), modRevision: 2 },
  ]);
  const ofServer = records.servers.get("n1");
  expect([records.ring?.settled?.writeConfiguration, ofServer?.writeConfiguration]).toEqual(["a", "b"]);
  expect([records.ring, ofServer].map((record) => Buffer.from(encodeRecord(record)).toString())).toEqual([
    ring,
    server,
  ]);
});
