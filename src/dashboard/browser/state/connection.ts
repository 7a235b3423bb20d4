/** Checks that the server answers and has a quorum. A watch stays silent in both cases. */
import { signal } from "@preact/signals";
import { sleep } from "#lib/base/index.ts";
import { interruptReads, request } from "./api.ts";
import { clock } from "./clock.ts";

export interface Outage {
  readonly type: "unreachable" | "noQuorum";
  /** When the server was last known to be current. */
  readonly sinceMs: number;
}

export const outage = signal<Outage | undefined>(undefined);

let watches = new AbortController();
/** Aborts when an outage starts or ends, because a watch may then be dead without being closed. */
export const watchLifetime = (): AbortSignal => watches.signal;

/** An outage shows after the pause and two timeouts. */
const pauseMs = 2_000;
const timeoutMs = 3_000;

const passes = (path: string): Promise<boolean> =>
  request(path, { signal: AbortSignal.timeout(timeoutMs) })
    .then((response) => response.text())
    .then(
      () => true,
      () => false,
    );

async function diagnose(): Promise<Outage["type"] | undefined> {
  if (await passes("/readyz")) return undefined;
  const readiness = Promise.withResolvers<boolean>();
  interruptReads(readiness.promise);
  const [isReady, isAlive] = await Promise.all([passes("/readyz"), passes("/livez")]);
  readiness.resolve(isReady);
  return isReady ? undefined : isAlive ? "noQuorum" : "unreachable";
}

export async function watchConnection(): Promise<never> {
  for (let sinceMs = clock.now(); ; await sleep(clock, pauseMs)) {
    if (document.hidden) continue;
    const type = await diagnose();
    if (type === undefined) sinceMs = clock.now();
    if (type === outage.peek()?.type) continue;
    outage.value = type && { type, sinceMs };
    interruptReads(Promise.resolve(type === undefined));
    watches.abort();
    watches = new AbortController();
  }
}
