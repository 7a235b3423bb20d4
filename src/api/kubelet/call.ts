/** Calls a kubelet through the API server. The node may be hostile, so its response is bounded in bytes and time. */
import { type Clock, readText, untilAborted } from "#lib/base/index.ts";
import { decodeJson, validate } from "#lib/base/schema/index.ts";
import { completion, kubeletPathOf, type KubeletRoute, nodeProxyPath } from "./route.ts";

export interface KubeletCaller {
  readonly world: { readonly clock: Pick<Clock, "after"> };
  readonly client: { raw(path: string, init: RequestInit): Promise<Response> };
  readonly signal?: AbortSignal;
}

export const kubeletResponseBytesMax = 2 ** 20;

/** Rejects with an ApiError if the call is refused or fails, and with a SchemaError if the response is malformed. */
export function callKubelet<Input extends object, Output>(
  caller: KubeletCaller,
  nodeName: string,
  route: KubeletRoute<Input, Output>,
  input: NoInfer<Input>,
) {
  const what = `the response from the node ${nodeName}`;
  return streamFromKubelet(caller, { nodeName, route, input }, async (response) => {
    const text = await readText(response, kubeletResponseBytesMax);
    return route.output === completion
      ? validate(route.output, response.status === 200, what)
      : decodeJson(route.output, text, what);
  });
}

export interface KubeletCall<Input extends object, Output> {
  readonly nodeName: string;
  readonly route: KubeletRoute<Input, Output>;
  readonly input: NoInfer<Input>;
}

/** `read` must bound and validate the response. The request is aborted when it returns. */
export async function streamFromKubelet<Input extends object, Result>(
  { world, client, signal: canceled }: KubeletCaller,
  { nodeName, route, input }: KubeletCall<Input, unknown>,
  read: (response: Response, restartTimeout: () => void) => Promise<Result>,
): Promise<Result> {
  const { method, timeoutMs } = route;
  const end = new AbortController();
  const signal = canceled ? AbortSignal.any([canceled, end.signal]) : end.signal;
  const timeOut = () => end.abort(new Error(`no response from ${nodeName} for ${timeoutMs / 1000} s`));
  let cancelTimeout = world.clock.after(timeoutMs, timeOut);
  const restartTimeout = () => {
    cancelTimeout();
    cancelTimeout = world.clock.after(timeoutMs, timeOut);
  };

  try {
    const path = nodeProxyPath(nodeName, kubeletPathOf(route, input));
    const body = method === "POST" ? JSON.stringify(input) : null;
    const response = await untilAborted(client.raw(path, { method, body, signal }), signal);
    return await untilAborted(read(response, restartTimeout), signal);
  } finally {
    cancelTimeout();
    end.abort();
  }
}
