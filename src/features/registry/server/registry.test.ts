import { expect, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import type { ImageCommands } from "#node/images/commands.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { digestOf } from "#node/runtime/images/index.ts";
import { Registry } from "./registry.ts";

/** Opens a registry on a server without images. */
function openRegistry() {
  const images: Partial<ImageCommands> = { blobPath: async () => undefined, pushed: async () => [] };
  const options = { world: createSystemWorld({ level: "error" }), directory: testDirectory(), architecture: "amd64" };
  const registry = new Registry({ ...options, nodeName: "s1", images: images as ImageCommands });
  const send = () => Promise.reject(new Error("no API server"));
  const statusOf = async (method: string, path: string, body?: string) =>
    (
      await registry.handle(
        new Request(`https://server:6443/v2/charts/${path}`, { method, body: body ?? null }),
        send,
        send,
      )
    ).status;
  return { statusOf, [Symbol.dispose]: () => registry.stop() };
}

function described(content: object) {
  const text = JSON.stringify(content);
  return { text, descriptor: { digest: digestOf(Buffer.from(text)), size: text.length } };
}

test("an untagged manifest can be deleted unless a tagged manifest references it", async () => {
  using registry = openRegistry();
  const { statusOf } = registry;
  const config = described({});
  const manifest = described({ schemaVersion: 2, config: config.descriptor, layers: [] });
  const index = described({ schemaVersion: 2, manifests: [manifest.descriptor] });
  const path = `manifests/${manifest.descriptor.digest}`;
  const deleteAndGet = async () => [await statusOf("DELETE", path), await statusOf("GET", path)];
  expect(await statusOf("POST", `blobs/uploads/?digest=${config.descriptor.digest}`, config.text)).toBe(201);
  expect(await statusOf("DELETE", `manifests/${config.descriptor.digest}`)).toBe(404);

  expect(await statusOf("PUT", path, manifest.text)).toBe(201);
  expect(await deleteAndGet()).toEqual([202, 404]);
  expect(await deleteAndGet()).toEqual([404, 404]);

  expect([await statusOf("PUT", path, manifest.text), await statusOf("PUT", "manifests/1", index.text)]).toEqual([
    201, 201,
  ]);
  expect(await deleteAndGet()).toEqual([404, 200]);
});
