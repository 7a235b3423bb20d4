/** A pull-only OCI registry that stands in for the registries that the suites pull from. */
import { writeFileSync } from "node:fs";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { type ConformanceImage, conformanceImages } from "./images.ts";
import { cachedLayers, digestOf } from "./layers.ts";

export const registryNames = ["registry.k8s.io", "gcr.io"];

const manifestType = "application/vnd.oci.image.manifest.v1+json";

/** Listens on port 443 of `address`, and writes the CA certificate for clients to `authorityFile`. */
export async function startRegistry(options: { address: string; authorityFile: string }): Promise<Disposable> {
  const validity = { nowMs: Date.now(), validDays: 30 };
  const authority = await createCa({ commonName: "conformance", ...validity });
  const names = { commonName: "registry", dnsNames: registryNames };
  const { certificate, key } = await issueCertificate(authority, { ...names, usages: ["server"], ...validity });
  writeFileSync(options.authorityFile, authority.certificate);
  const content = new Content();
  return Bun.serve({
    hostname: options.address,
    port: 443,
    tls: { cert: certificate, key },
    idleTimeout: 0,
    fetch: (request) => content.answer(new URL(request.url).pathname),
  });
}

class Content {
  readonly #layers = cachedLayers();
  /** Layers, configurations and manifests by digest. */
  readonly #blobs = new Map<string, Blob | string>(
    Object.values(this.#layers).map(({ digest, path }) => [digest, Bun.file(path)]),
  );

  answer(path: string): Response {
    if (path === "/v2/") return Response.json({});
    const [, repository = "", section, reference = ""] = /^\/v2\/(.+)\/(manifests|blobs)\/([^/]+)$/.exec(path) ?? [];
    const image = conformanceImages[repository];
    const digest = image && !reference.includes(":") ? this.#addManifest(image, reference) : reference;
    const blob = this.#blobs.get(digest);
    if (blob === undefined) {
      console.log(`the registry has no ${path}`);
      return Response.json({ errors: [{ code: "NAME_UNKNOWN", message: "not found" }] }, { status: 404 });
    }
    const type = section === "manifests" ? manifestType : "application/octet-stream";
    return new Response(blob, { headers: { "content-type": type, "docker-content-digest": digest } });
  }

  /** Adds a manifest and returns its digest. The config includes the tag, so that each tag is a distinct image. */
  #addManifest(image: ConformanceImage, tag: string): string {
    const layers = image.layers.map((name) => this.#layers[name]);
    const config = this.#add({
      os: "linux",
      architecture: process.arch === "x64" ? "amd64" : process.arch,
      config: {
        ...image.config,
        Env: ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
        Labels: { "org.opencontainers.image.version": tag },
      },
      rootfs: { type: "layers", diff_ids: layers.map(({ digest }) => digest) },
    });
    return this.#add({
      schemaVersion: 2,
      mediaType: manifestType,
      config: { mediaType: "application/vnd.oci.image.config.v1+json", ...config },
      layers: layers.map(({ digest, size }) => ({ mediaType: "application/vnd.oci.image.layer.v1.tar", digest, size })),
    }).digest;
  }

  #add(document: object): { readonly digest: string; readonly size: number } {
    const text = JSON.stringify(document);
    const digest = digestOf(text);
    this.#blobs.set(digest, text);
    return { digest, size: Buffer.byteLength(text) };
  }
}
