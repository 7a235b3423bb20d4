import { ApiError } from "#api/index.ts";
import { parseJson } from "#lib/base/index.ts";
import { request } from "./api.ts";

/** Lets the code that the CLI shares act as the signed-in user. */
export async function transport(sent: Request): Promise<Response> {
  const { method, headers, signal, url } = sent;
  const text = await sent.text();
  try {
    return await request(url.slice(new URL(url).origin.length), {
      method,
      signal,
      accept: headers.get("accept") ?? undefined,
      ...(text !== "" && { body: parseJson(text), contentType: headers.get("content-type") ?? "application/json" }),
    });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return Response.json(error.status, { status: error.code });
  }
}
