/** Client for the admin socket of the agent that runs on a data directory. */
import { accessSync, constants, existsSync } from "node:fs";
import { startCommandOf } from "../config/data-directory/data-disk.ts";
import { dataPaths, installedUnitPath } from "../config/data-directory/paths.ts";
import { adminResponseFormat, adminRequestFormat, adminSocketPath } from "./format.ts";
import type { AdminMethods } from "./methods.ts";

/** The agent is unreachable or rejected the request. */
export class AdminSocketError extends Error {
  override readonly name = "AdminSocketError";
}

/** A method's parameters, excluding the leading `node`. */
export type AdminParameters<Name extends keyof AdminMethods> = AdminMethods[Name] extends (
  node: never,
  ...request: infer Request
) => unknown
  ? Request
  : never;
export type AdminResponse<Name extends keyof AdminMethods> = Awaited<ReturnType<AdminMethods[Name]>>;

export interface AdminTarget {
  readonly dataDirectory: string;
  /** Without a signal, the request never times out. */
  readonly signal?: AbortSignal;
}

export async function callAdminSocket<Name extends keyof AdminMethods>(
  { dataDirectory, signal }: AdminTarget,
  method: Name,
  ...[request]: AdminParameters<Name>
): Promise<AdminResponse<Name>> {
  let response: Response;
  let body: Uint8Array;
  try {
    response = await fetch(`http://agent/${method}`, {
      unix: adminSocketPath(dataDirectory),
      method: "POST",
      body: adminRequestFormat.pack(request),
      timeout: false,
      ...(signal ? { signal } : {}),
    } as BunFetchRequestInit);
    body = new Uint8Array(await response.arrayBuffer());
  } catch (error) {
    const why = signal?.aborted ? `the agent on ${dataDirectory} is not responding` : whyUnreachable(dataDirectory);
    throw new AdminSocketError(why, { cause: error });
  }
  if (!response.ok) throw new AdminSocketError(new TextDecoder().decode(body));
  return adminResponseFormat.unpack(body) as AdminResponse<Name>;
}

function whyUnreachable(dataDirectory: string): string {
  try {
    accessSync(adminSocketPath(dataDirectory), constants.R_OK | constants.W_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EACCES") {
      return `${dataDirectory} belongs to another user; run this with sudo`;
    }
  }
  const needsRoot =
    process.getuid?.() !== 0 && existsSync(installedUnitPath) && !existsSync(dataPaths(dataDirectory).node);
  const advice = needsRoot ? "use sudo for the installed node" : `start it with "${startCommandOf(dataDirectory)}"`;
  return `no agent is running on ${dataDirectory}; ${advice}, or pass its --data-dir`;
}
