import { expect, test } from "bun:test";
import { systemClock } from "#lib/base/io.ts";
import { digestOf } from "./password-hashes.ts";
import { PasswordVerifier } from "./passwords.ts";

test("a namespace that floods its own route from many addresses delays another by one hash", async () => {
  const hashed: string[] = [];
  const verifier = new PasswordVerifier(systemClock, {
    digestOf,
    matchesHash: async (_, hash) => hashed.push(hash) > 0,
  });
  const check = (namespace: string, client: number) =>
    verifier.check(new Map([["ann", namespace]]), `Basic ${btoa(`ann:${client}`)}`, {
      namespace,
      address: `10.42.${client >> 8}.${client & 255}`,
    });

  const flood = Array.from({ length: 1_000 }, (_, client) => check("preview", client));
  expect(flood).toContain("busy");
  expect(await check("shop", 0)).toBe("right");
  expect(hashed.indexOf("shop")).toBe(1);

  await Promise.all(flood.map(async (each) => each));
  expect(await check("preview", 999)).toBe("right");
});
