/** Helpers for the `agent image` commands, which access this node's images through the admin socket. */
import { createWriteStream, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { callAdminSocket } from "#app/index.ts";
import { findDataDirectory, type LocalNodeOptions } from "#cli/connection/local-node.ts";
import { UsageError } from "#cli/errors.ts";
import { formatUserCommand } from "#cli/output/text.ts";
import type { Io } from "#cli/terminal/io.ts";
import { download, temporaryDirectory } from "#lib/base/io.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import type { ImageStatus } from "#node/runtime/index.ts";

/** Preferred ports to suggest if an image exposes several. */
const httpPorts = [80, 8080, 8000, 3000];

/** Prints a suggested `agent deploy` command, in interactive sessions only. */
export async function suggestDeploy(io: Io, reference: string | undefined, options: LocalNodeOptions): Promise<void> {
  if (!io.interactive || reference === undefined || reference.startsWith("sha256:")) return;
  io.error(deployHint(reference, await callAdminSocket(adminTargetOf(options), "listImages")));
}

/** Returns a hint with the command that deploys `reference`, which is one of `images`. */
export function deployHint(reference: string, images: readonly Pick<ImageStatus, "repoTags" | "tcpPorts">[]): string {
  const tag = normalizeImageName(reference) ?? reference;
  const ports = images.find(({ repoTags }) => repoTags.includes(tag))?.tcpPorts ?? [];
  const port = httpPorts.find((each) => ports.includes(each)) ?? ports[0];
  const image = reference.replace(/^docker\.io\/(library\/)?/, "");
  const name = image.split("/").at(-1)!.split(/[:@]/)[0]!.replaceAll(/[._]+/g, "-");
  const command = formatUserCommand(`agent deploy ${name} --image ${image} --port ${port ?? 8080}`);
  const which = port === undefined ? "the port that the application listens on" : "a port that the image exposes";
  return `\nNext, with ${which}:\n  ${command}\n`;
}

export function unwrapImageResult<T>(
  io: Io,
  {
    result,
    warnings,
    hasFailed,
  }: { readonly result: T; readonly warnings: readonly string[]; readonly hasFailed?: boolean },
): T {
  if (hasFailed) throw new UsageError(warnings.join("\n"));
  for (const warning of warnings) io.error(`Warning: ${warning}\n`);
  return result;
}

export function adminTargetOf(options: LocalNodeOptions): { readonly dataDirectory: string } {
  return { dataDirectory: findDataDirectory(options) };
}

/** The agent can only read files, so standard input (`-`) and URLs are saved to a temporary file first. */
export async function withLocalFile<T>(source: string, use: (path: string) => Promise<T>): Promise<T> {
  if (source !== "-" && !/^https?:\/\//.test(source)) return use(existing(source));
  using directory = temporaryDirectory("kubun-image-");
  const path = join(directory.path, "image.tar");
  await pipeline(source === "-" ? process.stdin : await bodyAt(source), createWriteStream(path));
  return await use(path);
}

async function bodyAt(url: string): Promise<AsyncIterable<Uint8Array>> {
  const { ok, status, body } = await download(url);
  if (!ok || body === null) throw new Error(`${url} returned HTTP status ${status}`);
  return body;
}

/** Returns an absolute path, because the agent has another working directory. */
function existing(path: string): string {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (!stat) throw new UsageError(`the path ${JSON.stringify(path)} does not exist; check its spelling`);
  if (!stat.isFile()) throw new UsageError(`${path} is not a file; specify a tar archive`);
  return resolve(path);
}

/** Shortens a digest to twelve digits. Names are returned unchanged. */
export function shortImageId(id: string): string {
  return id.startsWith("sha256:") ? id.slice("sha256:".length, "sha256:".length + 12) : id;
}
