/** Rewrites links in proxied responses: links relative to the server's root get the proxy path as a prefix. */

const linkAttributes = ["action", "background", "cite", "data", "formaction", "href", "poster", "src"] as const;

interface Origin {
  /** The API server's host in the client's request. */
  readonly host: string;
  /** Addresses of the backend. */
  readonly addresses: readonly string[];
}

export function rewriteLinks(prefix: string, answer: Response, origin: Origin): Response {
  const location = answer.headers.get("location");
  if (location !== null) answer.headers.set("location", rewriteProxiedUrl(prefix, location, origin));
  const isPage = answer.headers.get("content-type")?.startsWith("text/html") ?? false;
  if (!isPage || answer.body === null || answer.headers.has("content-encoding")) return answer;
  answer.headers.delete("content-length");
  const rewriter = new HTMLRewriter();
  for (const name of linkAttributes) {
    rewriter.on(`[${name}]`, {
      element(element) {
        const link = element.getAttribute(name);
        if (link !== null) element.setAttribute(name, rewriteProxiedUrl(prefix, link, origin));
      },
    });
  }
  return rewriter.transform(answer);
}

/** Relative links and links to other hosts are unchanged. */
export function rewriteProxiedUrl(prefix: string, link: string, { host, addresses }: Origin): string {
  const absolute = /^(?:https?:)?\/\/([^/?#]*)(.*)$/i.exec(link);
  if (absolute && absolute[1] !== host && !addresses.includes(absolute[1]!)) return link;
  const path = absolute ? absolute[2] || "/" : link;
  if (!path.startsWith("/") || path === prefix || path.startsWith(`${prefix}/`)) return path;
  return `${prefix}${path}`;
}
