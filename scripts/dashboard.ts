/** Bundles src/dashboard for browsers. scripts/web-assets.ts puts the result into the binary. */
import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { BuildConfig, BunPlugin } from "bun";
import { logoUrl } from "#dashboard/model/logo.ts";
import type { WebAssets } from "#lib/web-assets/index.ts";
import { bundleForBrowser, initialChunks } from "./browser-bundle.ts";

const sources = resolve(import.meta.dir, "../src");
const assets = "/ui/assets/";

/** Nothing is loaded from or sent to another host. CodeMirror and xterm.js add style elements. */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "style-src 'self' 'unsafe-inline'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

export async function buildDashboard(): Promise<WebAssets> {
  // As chunks of the page, these would add many src/api modules to the initial download. They share the kinds.
  const apart = await bundleForBrowser(
    [
      "dashboard/browser/object/placement-worker.ts",
      "features/applications/ui/engine.ts",
      "features/backup/ui/backup-engine.ts",
      "features/volumes/ui/undelete/undelete-engine.ts",
    ].map((path) => resolve(sources, path)),
    { plugins: [treeShakingPlugin], splitting: true },
  );
  const [worker, compose, backup, undelete] = apart.entries;
  const define = {
    PLACEMENT_WORKER: JSON.stringify(assets + worker),
    COMPOSE_ENGINE: JSON.stringify(assets + compose),
    BACKUP_ENGINE: JSON.stringify(assets + backup),
    UNDELETE_ENGINE: JSON.stringify(assets + undelete),
  };
  const [page, styles] = await Promise.all([
    bundle("../cmd/dashboard/main.tsx", { splitting: true, define }),
    bundle("dashboard/browser/styles/index.css"),
  ]);
  const files = [apart, page, styles].flatMap((each) =>
    [...each.files].map(([name, text]) => [`assets/${name}`, text] as const),
  );
  return {
    files: new Map([["index.html", indexPage(initialChunks(page.files, page.entry), styles.entry)], ...files]),
    contentSecurityPolicy,
    fallback: { file: "index.html", status: 200 },
  };
}

async function bundle(entry: string, options: Partial<BuildConfig> = {}) {
  const path = resolve(sources, entry);
  const { entries, files } = await bundleForBrowser([path], { plugins: [treeShakingPlugin], ...options });
  return { entry: entries[0]!, files };
}

/**
 * Other layers' index files export all kinds, and modules that need a server. None has import side effects, so the
 * bundler may drop the unused ones. `x.browser.ts` replaces `x.ts`.
 */
export const treeShakingPlugin: BunPlugin = {
  name: "only what is used",
  setup(build) {
    // The bundler provides a browser polyfill for node:path.
    build.onResolve({ filter: /^(node|bun):/ }, ({ path }) =>
      path === "node:path" ? undefined : { path, external: true, sideEffects: false },
    );
    build.onResolve({ filter: /^\..*\.ts$/ }, ({ importer, path }) => {
      const target = resolve(dirname(importer), path);
      if (target.startsWith(`${sources}/dashboard/`)) return undefined;
      const forBrowsers = target.replace(/\.ts$/, ".browser.ts");
      return { path: existsSync(forBrowsers) ? forBrowsers : target, sideEffects: false };
    });
  },
};

function indexPage([script, ...chunks]: readonly string[], styles: string): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>kubun</title>
<link rel="icon" href="${logoUrl}">
<link rel="stylesheet" href="${assets}${styles}">
${chunks.map((name) => `<link rel="modulepreload" href="${assets}${name}">\n`).join("")}<script type="module" src="${assets}${script}"></script>
<div id="app"></div>
<noscript>The dashboard needs JavaScript.</noscript>
</html>
`;
}
