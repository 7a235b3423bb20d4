import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { overwriteOf, Store, type StoreCommand, type TxnRequest } from "#store/mvcc/index.ts";
import { decodeCommand, encodeCommand } from "./command-codec.ts";

const key = "/registry/leases/default/operator";

const update = (modRevision: number, value: Uint8Array, lease = 0): TxnRequest => ({
  compare: [{ key, target: "modRevision", result: "=", value: modRevision }],
  success: [{ type: "put", key, value, lease }],
  failure: [{ type: "range", key }],
});

test("an overwrite has the effect of its transaction, even if other writes come first", async () => {
  const value = fc.uint8Array({ minLength: 29, maxLength: 30, max: 1 });
  const write = fc.record({ value, lease: fc.nat(1), isBatched: fc.boolean() });
  let overwrites = 0;
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 30 }), (writes) => {
      const own = new Store();
      const other = new Store();
      for (const store of [own, other]) store.apply({ type: "leaseGrant", id: 1, ttlSeconds: 60 });
      const proposed: (readonly [StoreCommand, Uint8Array])[] = [];
      for (const each of writes) {
        const request = update(own.get(key)?.modRevision ?? 0, each.value, each.lease);
        const overwrite = overwriteOf(request, (name) => own.get(name));
        if (overwrite) overwrites++;
        proposed.push([{ type: "txn", request }, encodeCommand(overwrite ?? { type: "txn", request }).slice()]);
        for (const [command, data] of each.isBatched ? [] : proposed.splice(0))
          expect(other.apply(decodeCommand(data)).events).toEqual(own.apply(command).events);
      }
    }),
  );
  expect(overwrites).toBeGreaterThan(10);
});

test("a renewal is logged as its key and the changed digits", () => {
  const leaseAt = (time: string) => Buffer.from(`{"time":"${time}",${" ".repeat(600)}"renewTime":"${time}"}`);
  const store = new Store();
  store.apply({ type: "txn", request: update(0, leaseAt("12:00:58.120000Z")) });
  const overwrite = overwriteOf(update(2, leaseAt("12:01:00.345000Z")), (name) => store.get(name))!;
  expect(encodeCommand(overwrite).length).toBeLessThan(key.length + 30);
});

test("a large value is logged in full, so that the log's size bounds the memory of its replay", () => {
  const store = new Store();
  store.apply({ type: "txn", request: update(0, new Uint8Array(4096)) });
  expect(overwriteOf(update(2, new Uint8Array(4096).fill(1, 0, 1)), (name) => store.get(name))).toBeUndefined();
});
