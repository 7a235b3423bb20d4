/** Simulates another tenant who sends requests during attacks. */
import { expect } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { isLongRun } from "../support/long-run.ts";

/**
 * The longest that other requests may delay one of the tenant's requests, in CPU time. The budget is 250 ms, which a
 * slow CPU nearly uses up. The lower tiers only look for attacks that block the server for seconds.
 */
const waitMsMax = isLongRun ? 250 : 750;
/** Without a pause between its requests, the tenant would occupy a core for as long as an attack lasts. */
const pauseMs = 20;

export interface TenantAccess {
  /** Sends a request as this tenant, and returns the status code and body. */
  send(method: "GET" | "PATCH", path: string, body?: object): Promise<{ readonly code: number; readonly text: string }>;
  /** Returns the CPU time of the API server's thread. Unlike wall time, it does not depend on machine load. */
  threadMs(): number;
}

/** Returns the path of the ConfigMap that stores the tenant's counter. */
export const counterConfigMapPath = (namespace: string): string => `/api/v1/namespaces/${namespace}/configmaps/counter`;

export class OtherTenant {
  readonly #access: TenantAccess;
  readonly #counter: string;
  #attacks = 0;
  #answers = 0;
  #longestMs = 0;

  constructor(access: TenantAccess, namespace: string) {
    this.#access = access;
    this.#counter = counterConfigMapPath(namespace);
  }

  /**
   * Runs `attack` while the tenant increments its counter with sequential requests. Fails if a request fails, is lost,
   * or waits too long.
   */
  async besides<T>(attack: () => Promise<T>): Promise<T> {
    this.#attacks++;
    let isOver = false;
    let longestMs = 0;
    // Measure from the previous response, so that the server cannot be blocked unnoticed during a pause.
    let answeredMs = this.#access.threadMs();
    const send = async (method: "GET" | "PATCH", body?: object): Promise<number> => {
      const { code, text } = await this.#access.send(method, this.#counter, body);
      const nowMs = this.#access.threadMs();
      longestMs = Math.max(longestMs, nowMs - answeredMs);
      answeredMs = nowMs;
      expect([code, code === 200 ? "" : text]).toEqual([200, ""]);
      this.#answers++;
      return Number((JSON.parse(text) as { data: { count: string } }).data.count);
    };
    const work = async (): Promise<void> => {
      let count = await send("GET");
      do {
        count += 1;
        await send("PATCH", { data: { count: String(count) } });
        if (!isOver) await Bun.sleep(pauseMs);
      } while (!isOver);
      expect(await send("GET")).toBe(count);
    };
    const working = work();
    try {
      return await attack();
    } finally {
      isOver = true;
      await working;
      this.#longestMs = Math.max(this.#longestMs, longestMs);
      // Mutation tests instrument the server, which makes it many times slower.
      if (!("__stryker__" in globalThis)) expect(longestMs).toBeLessThan(waitMsMax);
    }
  }

  /** Waits until the tenant has received more responses. Use it in attacks that hold connections or requests open. */
  async isServed(): Promise<void> {
    const before = this.#answers;
    await eventually("the other tenant is served", async () => this.#answers > before + 2);
  }

  /** Returns a row for the README's table. */
  report(role: string): string {
    return `| ${role} | ${this.#attacks} | ${Math.ceil(this.#longestMs)} ms |`;
  }
}
