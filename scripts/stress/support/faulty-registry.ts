/** A registry with one image that fails in one specific way until it is repaired. */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { fileEntry, writeTar } from "#lib/tar/index.ts";

export interface RegistryFault {
  /** Must match the status message of a waiting pod. */
  readonly reason: RegExp;
  /** The kind of request that `send` handles. If unset, the registry does not listen. */
  readonly affects?: "manifest" | "layer";
  send?(response: ServerResponse, body: Uint8Array): unknown;
}

const half = (body: Uint8Array) => body.subarray(0, body.length >> 1);
const refuse = (code: number) => (response: ServerResponse) => response.writeHead(code).end();

export const registryFaults: Readonly<Record<string, RegistryFault>> = {
  down: { reason: /connection refused/ },
  silent: { reason: /no response within/, affects: "manifest", send: () => undefined },
  unavailable: { reason: /503/, affects: "manifest", send: refuse(503) },
  "rate-limit": { reason: /429 Too Many Requests/, affects: "layer", send: refuse(429) },
  "no-image": { reason: /not found/, affects: "manifest", send: refuse(404) },
  "no-layer": { reason: /not its blob sha256:/, affects: "layer", send: refuse(404) },
  "login-page": { reason: /malformed/, affects: "manifest", send: (response) => response.end("<html>Log in</html>") },
  "half-manifest": { reason: /malformed/, affects: "manifest", send: (response, body) => response.end(half(body)) },
  "half-layer": {
    reason: /unexpected end of file/,
    affects: "layer",
    send: (response, body) => response.end(half(body)),
  },
  "cut-layer": {
    reason: /unexpected EOF/,
    affects: "layer",
    send: (response, body) =>
      response.writeHead(200, { "content-length": body.length }).write(half(body), () => response.destroy()),
  },
  "damaged-layer": {
    reason: /extract layer: incorrect data check/,
    affects: "layer",
    send: (response, body) => response.end(body.with(body.length >> 1, ~body[body.length >> 1]!)),
  },
  slow: {
    reason: /received less than \d+ bytes/,
    affects: "layer",
    async send(response, body) {
      for (let at = 0; !response.destroyed && at < body.length; at += 100) {
        response.write(body.subarray(at, at + 100));
        await Bun.sleep(1000);
      }
    },
  },
};

export class FaultyRegistry implements Disposable {
  readonly image: string;
  readonly #port: number;
  #fault: RegistryFault | undefined;
  readonly #documents = new Map<string, { readonly kind: string; readonly body: Uint8Array }>();
  readonly #server = createServer((request, response) => {
    const found = this.#documents.get(request.url!.split("/").at(-1)!);
    if (!found) response.writeHead(404).end();
    else if (found.kind === this.#fault?.affects) this.#fault.send!(response, found.body);
    else response.end(found.body);
  });

  constructor(port: number, fault: RegistryFault) {
    this.image = `127.0.0.1:${port}/app:1`;
    this.#port = port;
    this.#fault = fault;
  }

  /** Serves an image with two layers: the `base` tar archive, and a unique random layer. */
  async start(base: Uint8Array): Promise<void> {
    const own = Buffer.concat(await Array.fromAsync(writeTar([fileEntry("data", 0o644, randomBytes(2 ** 20))])));
    const rootfs = { type: "layers", diff_ids: [base, own].map(digestOf) };
    const architecture = process.arch === "x64" ? "amd64" : process.arch;
    const manifest = {
      schemaVersion: 2,
      mediaType: "application/vnd.oci.image.manifest.v1+json",
      config: this.#add("config", "config.v1+json", json({ os: "linux", architecture, config: {}, rootfs })),
      layers: [this.#add("base", "layer.v1.tar", base), this.#add("layer", "layer.v1.tar+gzip", Bun.gzipSync(own))],
    };
    this.#documents.set("1", { kind: "manifest", body: json(manifest) });
    if (this.#fault?.affects) await this.#listen();
  }

  /** Clears the fault. Requests that are already hanging continue to hang. */
  async repair(): Promise<void> {
    this.#fault = undefined;
    if (!this.#server.listening) await this.#listen();
  }

  [Symbol.dispose](): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  #listen(): Promise<unknown> {
    return once(this.#server.listen(this.#port, "127.0.0.1"), "listening");
  }

  #add(kind: string, type: string, body: Uint8Array): object {
    const digest = digestOf(body);
    this.#documents.set(digest, { kind, body });
    return { mediaType: `application/vnd.oci.image.${type}`, digest, size: body.length };
  }
}

const digestOf = (bytes: Uint8Array): string => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
const json = (value: object): Uint8Array => Buffer.from(JSON.stringify(value));
