/** The response when a request cannot be forwarded. As upstream, it is plain text rather than a Status. */
export function unavailableResponse(why: string): Response {
  const headers = { "content-type": "text/plain; charset=utf-8", "x-content-type-options": "nosniff" };
  return new Response(`${why}\n`, { status: 503, headers });
}
