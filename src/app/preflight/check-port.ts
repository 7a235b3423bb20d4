import { joinHostPort } from "#lib/base/index.ts";
import { describePortOwner, findListener } from "./port-owner.ts";

export class PreflightError extends Error {
  override readonly name = "PreflightError";
}

export interface PortCheck {
  readonly address: string;
  readonly port: number;
  readonly flag: string;
  readonly needs: string;
}

const pollMs = 50;
const pollsMax = 3_000 / pollMs;

/** Like `checkPort`, but gives the subprocesses of a killed agent three seconds to exit and release the port. */
export async function waitForPort(check: PortCheck): Promise<void> {
  for (let polls = 0; ; polls++) {
    try {
      return checkPort(check);
    } catch (error) {
      const { code } = (error as PreflightError).cause as NodeJS.ErrnoException;
      if (code !== "EADDRINUSE" || polls === pollsMax) throw error;
      await Bun.sleep(pollMs);
    }
  }
}

/** Throws PreflightError if the port is unavailable. The message has the form "cause; remedy". */
export function checkPort({ address, port, flag, needs }: PortCheck): void {
  try {
    Bun.listen({ hostname: address, port, socket: { data() {} } }).stop(true);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const what = `${needs} cannot listen on ${joinHostPort(address, port)}`;
    switch (code) {
      case "EADDRINUSE":
        throw new PreflightError(
          `${what}: the port is taken${describePortOwner(findListener(port))}; stop that process, or choose another port with ${flag}`,
          { cause: error },
        );
      case "EADDRNOTAVAIL":
        throw new PreflightError(
          `${what}: this machine has no such address; check --bind and --advertise. For a public address behind NAT, use --node-external-ip`,
          {
            cause: error,
          },
        );
      case "EACCES":
        throw new PreflightError(`${what}: ports below 1024 need root; choose another with ${flag}`, { cause: error });
      default:
        throw new PreflightError(`${what}: ${message}`, { cause: error });
    }
  }
}
