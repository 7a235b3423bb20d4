/** Bundles src/playground for browsers. All URLs are relative, so any web server can host the files under any path. */
import { join, resolve } from "node:path";
import type { BunPlugin } from "bun";
import { logoUrl } from "#dashboard/model/logo.ts";
import type { WebAssets } from "#lib/web-assets/index.ts";
import { sandboxScript } from "#playground/sandbox-document.ts";
import { bundleForBrowser, initialChunks } from "../browser-bundle.ts";
import { bundleGlobals, portableBuildOptions } from "../library/bundle.ts";

const sources = resolve(import.meta.dir, "../../src");
const entries = ["main.tsx", "cluster-worker.ts", "dashboard-frame.tsx"].map((name) =>
  join(sources, "../cmd/playground", name),
);

/** Without `connect-src`, the page cannot send requests to any host, including the cluster that serves it. */
const policy = [
  "default-src 'none'",
  `script-src 'self' 'sha256-${Bun.SHA256.hash(sandboxScript, "base64")}'`,
  "worker-src 'self' blob:",
  "img-src data:",
  "style-src 'self' 'unsafe-inline'",
  "base-uri 'none'",
  "form-action 'none'",
].join("; ");

export async function buildPlayground(): Promise<WebAssets> {
  const globals = await bundleGlobals("browser");
  const globalsName = `globals-${Bun.hash(globals).toString(36).slice(-8)}.js`;
  const portable = portableBuildOptions("browser", `./${globalsName}`);
  // The page and the worker share their chunks, so the browser downloads each module once.
  const scripts = await bundleForBrowser(entries, {
    splitting: true,
    banner: portable.banner,
    define: {
      ...portable.define,
      "process.argv0": '"agent"',
      "process.env": "{}",
      "process.platform": '"browser"',
    },
    plugins: [withoutSystem, withFewerDescriptions, ...portable.plugins],
  });
  const styles = await bundleForBrowser([
    join(sources, "playground/browser/styles.css"),
    join(sources, "dashboard/browser/styles/index.css"),
  ]);
  const [main, worker, dashboardScript] = scripts.entries.map(addressOf);
  const [ownStyles, dashboardStyles] = styles.entries.map(addressOf);
  const scriptFiles = new Map(scripts.files).set(globalsName, globals);
  const preloads = initialChunks(scriptFiles, scripts.entries[0]!).map(addressOf);
  const page = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>kubun Playground</title>
<link rel="icon" href="${logoUrl}">
<link rel="stylesheet" href="${ownStyles}">
${preloads.map((each) => `<link rel="modulepreload" href="${each}">\n`).join("")}<script type="module" src="${main}"></script>
<div id="app" data-worker="${worker}" data-dashboard-script="${dashboardScript}" data-dashboard-styles="${dashboardStyles}"></div>
<noscript>The playground needs JavaScript.</noscript>
</html>
`;
  const assets = [...scriptFiles, ...styles.files].map(([name, text]) => [addressOf(name), text] as const);
  return {
    files: new Map([["index.html", page], ...assets]),
    contentSecurityPolicy: `${policy}; frame-ancestors 'none'`,
  };
}

export const compressedScriptBytes = ({ files }: WebAssets): number =>
  files
    .entries()
    .reduce((sum, [name, text]) => sum + (name.endsWith(".js") ? Bun.gzipSync(text as string).length : 0), 0);

const addressOf = (name: string): string => `assets/${name}`;

const withoutSystem: BunPlugin = {
  name: "without a system",
  setup(build) {
    build.onResolve({ filter: /^node:(child_process|fs|process|util)$/ }, ({ importer }) =>
      /[\\/]commander[\\/]/.test(importer) ? { path: join(import.meta.dir, "no-system.js") } : undefined,
    );
  },
};

/** Drops the editor's field descriptions for API groups that no lesson needs. */
const withFewerDescriptions: BunPlugin = {
  name: "fewer descriptions",
  setup(build) {
    build.onLoad({ filter: /descriptions\.generated\.txt$/ }, async ({ path }) => ({
      contents: (await Bun.file(path).text()).replaceAll(
        /^\{"name":"(resource|storage|admissionregistration|flowcontrol|apiextensions|certificates|authorization|authentication|apiregistration|coordination|node|events)\/.*\n/gm,
        "",
      ),
      loader: "text",
    }));
  },
};
