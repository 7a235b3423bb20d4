/** Handcrafted images, a registry that serves them, and an image service that pulls them. Unpacking needs root. */
import { expect } from "bun:test";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { EmbeddedImageService, type EmbeddedImagesOptions } from "#node/runtime/images/service.ts";
import { RuntimeError } from "#node/runtime/index.ts";
import { testAgentCommand } from "../conformance/runtime/embedded-harness.ts";
import { testDirectory } from "./test-directory.ts";

export const sha256 = (bytes: Uint8Array | string) => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

export type Bytes = Uint8Array<ArrayBuffer>;

interface BuiltImage {
  readonly config: string;
  readonly layers: readonly { readonly compressed: Bytes; readonly tar: Bytes }[];
}

export const registryTestDirectory = testDirectory("/var/tmp");
let count = 0;

export function newScratchDirectory(): string {
  const path = join(registryTestDirectory, String(++count));
  mkdirSync(path);
  return path;
}

/** Runs a shell script in an empty directory, and returns the result as a tar. `members` are tar's last arguments. */
export function tarOf(script: string, format = "pax", members = "."): Bytes {
  const root = newScratchDirectory();
  const flags = `--numeric-owner ${format === "pax" ? "--xattrs --xattrs-include='*'" : ""}`;
  const made = Bun.spawnSync([
    "sh",
    "-ec",
    `cd ${root}; ${script}; tar ${flags} --format=${format} -cf ${root}.tar ${members}`,
  ]);
  if (!made.success) throw new Error(made.stderr.toString());
  return new Uint8Array(readFileSync(`${root}.tar`));
}

export function buildImage(
  tars: readonly Bytes[],
  compress: (tar: Bytes) => Bytes = (tar) => Bun.gzipSync(tar),
  run: object = {
    Entrypoint: ["/bin/app"],
    Cmd: ["serve"],
    Env: ["A=b"],
    WorkingDir: "/srv",
    User: "app",
    StopSignal: "SIGINT",
    ExposedPorts: { "9000/tcp": {}, "53/udp": {}, "80": {}, "99999/tcp": {} },
  },
): BuiltImage {
  const layers = tars.map((tar) => ({ tar, compressed: compress(tar) }));
  const config = JSON.stringify({
    architecture: process.arch === "x64" ? "amd64" : "arm64",
    os: "linux",
    config: run,
    rootfs: { type: "layers", diff_ids: tars.map(sha256) },
  });
  return { config, layers };
}

export function manifestOf(image: BuiltImage, layerType: string): string {
  return JSON.stringify({
    schemaVersion: 2,
    mediaType: "application/vnd.oci.image.manifest.v1+json",
    config: {
      mediaType: "application/vnd.oci.image.config.v1+json",
      digest: sha256(image.config),
      size: image.config.length,
    },
    layers: image.layers.map(({ compressed }) => ({
      mediaType: layerType,
      digest: sha256(compressed),
      size: compressed.byteLength,
    })),
  });
}

export function createTestImageService(
  path = newScratchDirectory(),
  options: Partial<EmbeddedImagesOptions> = {},
): EmbeddedImageService {
  const service = new EmbeddedImageService({
    world: createSystemWorld({ level: "error" }),
    directory: path,
    agentCommand: testAgentCommand,
    layersInUse: () => new Set(),
    ...options,
  });
  service.start();
  return service;
}

/**
 * A fake registry, for behavior that a real one cannot produce on demand: tokens, wrong content, redirects and delays.
 */
export function fakeRegistry(
  content: ReadonlyMap<string, { readonly body: string | Uint8Array; readonly type?: string }>,
  tls?: Bun.TLSOptions,
) {
  const state = {
    requests: [] as string[],
    token: "",
    redirects: new Map<string, string>(),
    hold: new Map<string, Promise<void>>(),
  };
  const server: Bun.Server<undefined> = Bun.serve({
    port: 0,
    idleTimeout: 0,
    hostname: "127.0.0.1",
    ...(tls ? { tls } : {}),
    async fetch(request): Promise<Response> {
      const url = new URL(request.url);
      state.requests.push(
        `${request.headers.get("authorization") ?? "-"} ${url.pathname}${url.searchParams.has("ns") ? url.search : ""}`,
      );
      if (url.pathname === "/token") return Response.json({ token: state.token, scope: url.searchParams.get("scope") });
      if (state.token !== "" && request.headers.get("authorization") !== `Bearer ${state.token}`) {
        const challenge = `Bearer realm="http://127.0.0.1:${server.port}/token",service="fake",scope="repository:x:pull"`;
        return new Response("", { status: 401, headers: { "www-authenticate": challenge } });
      }
      const target = state.redirects.get(url.pathname);
      if (target) return new Response("", { status: 307, headers: { location: target } });
      await state.hold.get(url.pathname);
      const found = content.get(url.pathname);
      if (!found) return new Response("{}", { status: 404 });
      return new Response(found.body, { headers: { "content-type": found.type ?? "application/octet-stream" } });
    },
  });
  return { host: `127.0.0.1:${server.port}`, state, [Symbol.dispose]: () => void server.stop(true) };
}

export function serveImage(image: BuiltImage, name = "x", layerType = "application/vnd.oci.image.layer.v1.tar+gzip") {
  const manifest = manifestOf(image, layerType);
  const content = new Map<string, { body: string | Uint8Array; type?: string }>([
    [`/v2/${name}/manifests/1`, { body: manifest }],
    [`/v2/${name}/manifests/${sha256(manifest)}`, { body: manifest }],
    [`/v2/${name}/blobs/${sha256(image.config)}`, { body: image.config }],
    ...image.layers.map(({ compressed }) => [`/v2/${name}/blobs/${sha256(compressed)}`, { body: compressed }] as const),
  ]);
  return { manifest, content };
}

export async function expectImageError(promise: Promise<unknown>): Promise<RuntimeError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(RuntimeError);
  return error as RuntimeError;
}
