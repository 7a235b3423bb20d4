/**
 * Connects to the Docker daemon, and adds what dockerode lacks: handling errors by status code, and streaming any path.
 */
import type { Duplex } from "node:stream";
import type Docker from "dockerode";
import { RuntimeError } from "../types.ts";
import { pauseProgram } from "../pause-program.ts";
import { pauseImage, pauseRootfs } from "./pause-image.ts";

/** Imports dockerode lazily, so that nodes with another runtime do not load it. */
export async function connectDocker(socketPath: string | undefined): Promise<Docker> {
  const { default: Dockerode } = await import("dockerode");
  if (socketPath) return new Dockerode({ socketPath });
  const hasUsualSocket = process.platform === "linux" && !process.env.DOCKER_HOST;
  return new Dockerode(hasUsualSocket ? { socketPath: "/var/run/docker.sock" } : undefined);
}

export const statusCodeOf = (error: unknown): number | undefined => (error as { statusCode?: number }).statusCode;

/** Returns the daemon's own message, without dockerode's `(HTTP code 404) no such container - …`. */
export function dockerErrorMessage(error: unknown): string {
  const { json } = error as { json?: { message?: string } };
  return json?.message ?? (error instanceof Error ? error.message : String(error));
}

/** Returns undefined if the daemon responds with one of `statusCodes`. */
export async function ignoreStatusCodes<T>(statusCodes: readonly number[], call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    const code = statusCodeOf(error);
    if (code !== undefined && statusCodes.includes(code)) return undefined;
    throw error;
  }
}

/** Sends a GET and streams the response. dockerode's own methods buffer logs in memory unless they are followed. */
export function openStream(api: Docker, path: string, options: object): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const statusCodes = { 200: true, 404: "no such container", 500: "server error" };
    const request = { path, method: "GET", isStream: true, statusCodes, options };
    api.modem.dial(request, (error, stream) => (error ? reject(error) : resolve(stream as Duplex)));
  });
}

/** Imports the image that sandbox containers run, unless the daemon has it. */
export async function ensurePauseImage(api: Docker): Promise<void> {
  const present = await ignoreStatusCodes([404], api.getImage(pauseImage).inspect());
  if (present) return;
  if (process.arch !== "x64" && process.arch !== "arm64") {
    throw new RuntimeError("Unsupported", `there is no pause executable for ${process.arch}`);
  }
  await importImage(api, pauseImage, pauseRootfs(pauseProgram(process.arch)));
}

/** `name` has the form `repository:tag`, and `rootfs` is a tar. */
export async function importImage(
  api: Docker,
  name: string,
  rootfs: Iterable<unknown> | AsyncIterable<Uint8Array>,
): Promise<void> {
  const [repo, tag] = name.split(":");
  const { Readable } = await import("node:stream");
  const progress = await api.importImage(Readable.from(rootfs) as never, { repo, tag } as never);
  await awaitProgress(api, progress as unknown as NodeJS.ReadableStream);
}

/** Waits for a pull or import to finish. The daemon reports late failures inside the stream, after status 200. */
export function awaitProgress(api: Docker, progress: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) =>
    api.modem.followProgress(progress, (error, events: readonly ProgressEvent[] | null) => {
      const late = events?.map((each) => each.errorDetail?.message ?? each.error).find(Boolean);
      if (error || late) reject(error ?? new Error(late));
      else resolve();
    }),
  );
}

interface ProgressEvent {
  readonly errorDetail?: { readonly message?: string };
  /** Deprecated by Docker. */
  readonly error?: string;
}
