/** Keeps each route's latest failed requests in memory. */
import type { Clock } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { type FailedRequest, failedRequestsMax, failedRequestTextMax } from "../../api/failed-requests.ts";
import type { RequestRecord } from "./recorded-stream.ts";

const cut = (text: string): string => text.slice(0, failedRequestTextMax);

export class FailedRequests {
  readonly #clock: Pick<Clock, "now">;
  /**
   * Keyed by route owner and status class, so that a scanner's 404s displace no 502. The entries are JSON, because a
   * substring would keep the whole request head alive.
   */
  readonly #lists = new Cache<string, readonly string[]>({
    name: "failed-requests",
    bytesMax: 4 * 1024 * 1024,
    ageMs: 24 * 3_600_000,
    bytesOf: (list) => list.reduce((sum, { length }) => sum + length, 0),
  });

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  add({ owner, status, head, clientAddress, cause }: RequestRecord): void {
    if (status < 400 || status === 499 || owner === undefined) return;
    const request: FailedRequest = {
      time: new Date(this.#clock.now()).toISOString(),
      object: owner.replace(/ .*\//, "/"),
      client: clientAddress,
      method: cut(head.method),
      host: cut(head.authority),
      path: cut(head.target.split("?", 1)[0]!),
      status,
      ...(cause && { cause: cut(cause) }),
    };
    const key = `${Math.floor(status / 100) === 4 ? 4 : 5} ${owner}`;
    this.#lists.set(key, [...(this.#lists.get(key) ?? []).slice(1 - failedRequestsMax), JSON.stringify(request)]);
  }

  /** Each object has the form `Kind/name`. */
  list(namespace: string, objects: readonly string[]): readonly FailedRequest[] {
    const keys = objects.flatMap((object) => [4, 5].map((kind) => `${kind} ${object.replace("/", ` ${namespace}/`)}`));
    return keys.flatMap((key) => this.#lists.get(key) ?? []).map((each) => JSON.parse(each) as FailedRequest);
  }
}
