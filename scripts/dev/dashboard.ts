/** The dashboard's files, with a script that reloads the page after each bundle. */
import { openWebAssets, type ServeWebAssets, writeWebAssets } from "#lib/web-assets/io.ts";
import { buildDashboard } from "../dashboard.ts";

/** Polls, because an open stream would take one of the browser's six connections to the server. */
const reloadScript = `
const loaded = new URL(import.meta.url).search.slice(1);
setInterval(async () => {
  const response = await fetch("/ui/version.txt").catch(() => undefined);
  if (response?.ok && (await response.text()) !== loaded) location.reload();
}, 500);
`;

export class LiveDashboard {
  readonly #directory: string;
  /** Requests wait while the directory is being rewritten. */
  #assets: Promise<ServeWebAssets> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  readonly serve: ServeWebAssets = async (request, url) =>
    url.pathname.startsWith("/ui") ? (await this.#assets)?.(request, url) : undefined;

  /** If bundling fails, prints the errors and keeps the previous files. */
  async rebuild(): Promise<void> {
    const assets = await buildDashboard().catch((error: unknown) => console.error(error));
    if (!assets) return;
    const version = crypto.randomUUID();
    const page = `${String(assets.files.get("index.html"))}<script type="module" src="/ui/reload.js?${version}"></script>\n`;
    const files = new Map([
      ...assets.files,
      ["index.html", page],
      ["reload.js", reloadScript],
      ["version.txt", version],
    ]);
    this.#assets = writeWebAssets(this.#directory, { ...assets, files }).then(() => openWebAssets(this.#directory));
    await this.#assets;
  }
}
