/** Pulls through mirrors, over TLS, and from registries that are missing, slow or broken. */
import { describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { until } from "#test/support/eventually.ts";
import {
  buildImage,
  createTestImageService,
  expectImageError,
  fakeRegistry,
  newScratchDirectory,
  serveImage,
  sha256,
  tarOf,
} from "#test/support/registry.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import type { HostTls, Registries } from "./registries.ts";

describe.skipIf(cannotRun(noRoot))("image sources", () => {
  const image = buildImage([tarOf("head -c 400000 /dev/urandom > file")]);
  const id = sha256(image.config);
  const layer = image.layers[0]!.compressed;
  const layerPath = `/v2/x/blobs/${sha256(layer)}`;
  const { content } = serveImage(image);
  const pace = { bytesMin: 1000, periodMs: 3000 };
  const mirrorsOf = (...endpoints: string[]): Registries["mirrors"] => ({ "*": { endpoints, rewrites: [] } });

  /** Serves the image, but leaves its layer to `sendLayer`. */
  async function unreliableRegistry(sendLayer: RequestListener) {
    const server = createServer((request, response) =>
      request.url === layerPath ? sendLayer(request, response) : response.end(content.get(request.url!)?.body),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const name = `127.0.0.1:${(server.address() as AddressInfo).port}/x:1`;
    return { name, [Symbol.dispose]: () => void server.close().closeAllConnections() };
  }

  test("falls back to the next mirror if one is down, empty or serves wrong content", async () => {
    using empty = fakeRegistry(new Map());
    using lying = fakeRegistry(new Map([...content, [layerPath, { body: Bun.gzipSync(tarOf("touch evil")) }]]));
    using good = fakeRegistry(content);
    const bad = ["127.0.0.1:1", empty.host, lying.host].map((host) => `http://${host}/v2`);
    let mirrors = mirrorsOf(...bad);
    const service = createTestImageService(newScratchDirectory(), {
      registries: () => ({ mirrors, hosts: {}, usesOnlyMirrors: true }),
    });
    expect((await expectImageError(service.pull("example.com/x:1", {}))).message).toMatch(
      /mirror 127.0.0.1:1: .*connection refused; mirror .*: not found; mirror .*: content digest mismatch/,
    );
    mirrors = mirrorsOf(...bad, `http://${good.host}/v2`);
    expect(await service.pull("example.com/x:1", {})).toBe(id);
    expect((await service.status(id))?.repoTags).toEqual(["example.com/x:1"]);
    expect(good.state.requests[0]).toBe("- /v2/x/manifests/1?ns=example.com");
  });

  test("an egress-checked pull connects to the validated IP, and verifies the certificate against the hostname", async () => {
    const time = { nowMs: Date.now(), validDays: 1 };
    const authority = await createCa({ commonName: "registry", ...time });
    const request = { commonName: "registry", dnsNames: ["registry.invalid"], usages: ["server"], ...time } as const;
    const { certificate: cert, key } = await issueCertificate(authority, request);
    using registry = fakeRegistry(content, { cert, key });
    const hosts = { "*": { tls: { ca: authority.certificate, skipsVerification: false } } };
    const pull = (name: string, lookup: () => Promise<string[]>) => {
      const service = createTestImageService(newScratchDirectory(), {
        lookup,
        registries: () => ({ mirrors: {}, hosts, usesOnlyMirrors: false }),
      });
      const check = (address: string) => (address === "127.0.0.2" ? "it is forbidden" : undefined);
      return service.pull(`${registry.host.replace("127.0.0.1", name)}/x:1`, {
        guard: { check, trustsRegistry: false },
      });
    };
    // No resolver knows these names, so a second lookup would fail. Nothing listens on 127.0.0.3.
    const several = async () => ["127.0.0.2", "127.0.0.3", "127.0.0.1"];
    expect(await pull("registry.invalid", several)).toBe(id);
    const requestCount = registry.state.requests.length;
    expect((await expectImageError(pull("other.invalid", async () => ["127.0.0.1"]))).message).toMatch(
      /ALTNAME|certificate|altnames/i,
    );
    expect(registry.state.requests).toHaveLength(requestCount);

    const answers = [["127.0.0.1"]];
    const rebinding = async () => answers.shift() ?? ["::ffff:7f00:2"];
    expect((await expectImageError(pull("registry.invalid", rebinding))).message).toContain("it is forbidden");
    expect(registry.state.requests).toHaveLength(requestCount + 1);
  });

  test("pulls with a private CA and a client certificate", async () => {
    const time = { nowMs: Date.now(), validDays: 1 };
    const authority = await createCa({ commonName: "registry", ...time });
    const { certificate: cert, key } = await issueCertificate(authority, {
      commonName: "both",
      ipAddresses: ["127.0.0.1"],
      usages: ["server", "client"],
      ...time,
    });
    const ca = authority.certificate;
    using open = fakeRegistry(content, { cert, key });
    using closed = fakeRegistry(content, { cert, key, ca, requestCert: true, rejectUnauthorized: true });
    using plain = fakeRegistry(content);
    const pull = (host: string, tls: Partial<HostTls>) => {
      const hosts = { [host]: { tls: { skipsVerification: false, ...tls } } };
      const registries = () => ({ mirrors: mirrorsOf(`https://${host}/v2`), hosts, usesOnlyMirrors: true });
      return createTestImageService(newScratchDirectory(), { registries }).pull("example.com/x:1", {});
    };
    expect((await expectImageError(pull(open.host, {}))).message).toContain("signed by unknown authority");
    expect(await pull(open.host, { skipsVerification: true })).toBe(id);
    await expectImageError(pull(closed.host, { ca }));
    expect(await pull(closed.host, { ca, cert, key })).toBe(id);
    expect((await expectImageError(pull(plain.host, {}))).message).toContain("http:// endpoint");
  });

  test.concurrent("resumes an interrupted download", async () => {
    const offsets: number[] = [];
    using registry = await unreliableRegistry((request, response) => {
      const from = Number(/\d+/.exec(request.headers.range ?? "0")![0]);
      offsets.push(from);
      const range = { "content-range": `bytes ${from}-${layer.length - 1}/${layer.length}` };
      response.writeHead(from > 0 ? 206 : 200, { "content-length": layer.length - from, ...range });
      if (from > 0) response.end(layer.subarray(from));
      else response.write(layer.subarray(0, 300_000));
    });
    const service = createTestImageService(newScratchDirectory(), { pace });
    expect(await service.pull(registry.name, {})).toBe(id);
    expect(offsets).toEqual([0, 300_000]);
  });

  const half = layer.subarray(0, 200_000);
  const faults: readonly [string, RequestListener, RegExp][] = [
    ["a truncated layer", (_, response) => response.end(half), /failed to extract layer: unexpected end/],
    [
      "a closed connection",
      (_, response) =>
        response.writeHead(200, { "content-length": layer.length }).write(half, () => response.destroy()),
      /unexpected EOF/,
    ],
    ["an endless layer", (_, response) => response.end(Buffer.concat([layer, half])), /longer than \d+ bytes/],
    ["a missing layer", (_, response) => response.writeHead(404).end(), /has the manifest, but not its blob sha256:/],
    ["a rate limit", (_, response) => response.writeHead(429).end(), /429 Too Many Requests/],
    ["no answer", () => undefined, /no response within 3 s/],
    ["a stalled download", (_, response) => response.write("x"), /received less than 1000 bytes in 3 s/],
  ];
  test.concurrent.each(faults)("%s is reported, leaves no files, and the next pull succeeds", async (_, fault, why) => {
    let send = fault;
    using registry = await unreliableRegistry((request, response) => send(request, response));
    const path = newScratchDirectory();
    const service = createTestImageService(path, why.source.endsWith(" s") ? { pace } : {});
    expect((await expectImageError(service.pull(registry.name, {}))).message).toMatch(why);
    await until(() => readdirSync(join(path, "tmp")).length === 0);
    send = (_request, response) => response.end(layer);
    expect(await createTestImageService(path).pull(registry.name, {})).toBe(id);
  });

  test("a slow registry does not block pulls from others", async () => {
    const wide = serveImage(buildImage([1, 2, 3, 4].map((number) => tarOf(`touch ${number}`))));
    using slow = fakeRegistry(wide.content);
    const blobs = [...wide.content.keys()].slice(-4);
    for (const path of blobs) slow.state.hold.set(path, new Promise(() => undefined));
    using quick = fakeRegistry(content);
    const service = createTestImageService();
    const stop = new AbortController();
    const waiting = service.pull(`${slow.host}/x:1`, { signal: stop.signal });
    await until(() => slow.state.requests.length === 2 + 3);
    expect(await service.pull(`${quick.host}/x:1`, {})).toBe(id);
    expect(slow.state.requests).toHaveLength(2 + 3);
    stop.abort(new Error("enough"));
    await expect(waiting).rejects.toThrow("enough");
  });

  test("the slow registries of some namespaces do not block another namespace, even with the same layer", async () => {
    using stack = new DisposableStack();
    const service = createTestImageService();
    const stop = new AbortController();
    const hostile = [1, 2, 3, 4, 5, 6].flatMap((number) => {
      const own = [1, 2].map((index) => tarOf(`touch ${number}-${index}`));
      const served = serveImage(buildImage([image.layers[0]!.tar, ...own]));
      const slow = stack.use(fakeRegistry(served.content));
      for (const path of [...served.content.keys()].slice(-3)) slow.state.hold.set(path, new Promise(() => undefined));
      const pull = service.pull(`${slow.host}/x:1`, { signal: stop.signal, namespace: `preview-${number}` });
      return { slow, pull: pull.catch(() => "aborted") };
    });
    await until(() => hostile.every(({ slow }) => slow.state.requests.length > 2));

    using quick = fakeRegistry(content);
    expect(await service.pull(`${quick.host}/x:1`, { namespace: "shop" })).toBe(id);
    stop.abort();
    expect(new Set(await Promise.all(hostile.map(({ pull }) => pull)))).toEqual(new Set(["aborted"]));
  });

  test("a layer cannot keep the unpacker busy with data that is never written", async () => {
    using registry = fakeRegistry(serveImage(buildImage([new Uint8Array(100 * 2 ** 20)])).content);
    const { message } = await expectImageError(createTestImageService().pull(`${registry.host}/x:1`, {}));
    expect(message).toContain("far more data than its files");
  });
});
