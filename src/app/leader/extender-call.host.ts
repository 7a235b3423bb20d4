import { describeRefusal, fetchOutside } from "#lib/base/io.ts";
import { defineHostFunction } from "../components/on-host.ts";

/** Calls a scheduler extender over HTTP. */
export const callExtender = defineHostFunction(
  async (url: string, body: unknown, timeoutMs: number): Promise<unknown> => {
    const response = await fetchOutside(url, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(timeoutMs),
    });
    if (!response.ok) throw new Error(`${url} answered ${await describeRefusal(response)}`);
    return response.json();
  },
);
