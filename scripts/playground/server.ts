import type { WebAssets } from "#lib/web-assets/index.ts";

/** Serves the files from memory. Falls back to a free port. */
export function serveOnLoopback({ files }: WebAssets, preferredPort: number): Bun.Server<undefined> {
  const fetch = ({ url }: Request) => {
    const name = new URL(url).pathname.slice(1) || "index.html";
    if (!files.has(name)) return new Response("Not found\n", { status: 404 });
    return new Response(files.get(name), { headers: { "content-type": Bun.file(name).type } });
  };
  const listen = (port: number) => Bun.serve({ hostname: "127.0.0.1", port, fetch });

  try {
    return listen(preferredPort);
  } catch {
    return listen(0);
  }
}
