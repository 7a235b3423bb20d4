/** Builds the documentation site from docs/. See docs/internals/dashboard.md#the-documentation. */
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { logoSvg } from "#dashboard/model/logo.ts";
import type { WebAssets } from "#lib/web-assets/index.ts";
import { version } from "../../package.json";
import { type PageLayoutOptions, renderPageLayout, type SiteLocation } from "./layout.ts";
import { pagePathOf, homeFile, pageFiles, readNavigation } from "./navigation.ts";
import { type LinkResolver, type RenderedPage, renderPage } from "./page.ts";

/** SVG images contain style elements, and some browsers apply the policy to them. */
const contentSecurityPolicy =
  "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self'; connect-src 'self'; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const notFound = `# No such page\n\nThis address is not part of the documentation. Try the search, or the [list of all pages](README.md).`;
const browserDirectory = "scripts/docs/browser";

type Files = Map<string, string | Uint8Array>;

const onNode: SiteLocation = { root: "/docs/", headerLink: { title: "Dashboard", address: "/ui/" } };

export async function buildDocs({ root, headerLink } = onNode): Promise<WebAssets> {
  const files: Files = new Map();
  const navigation = readNavigation();
  const sources = new Map(pageFiles(navigation).map((file) => [file, readFileSync(file, "utf8")]));
  for (const file of new Bun.Glob("examples/*.yaml").scanSync()) sources.set(file, examplePage(file));
  const render = (file: string, markdown: string) => renderPage(markdown, addressesFrom(root, file, sources, files));
  const pages = new Map([...sources].map(([file, markdown]) => [file, render(file, markdown)]));

  const asset = (name: string) => root + addAsset(files, name, readFileSync(`${browserDirectory}/${name}`));
  const search = await bundleSearch(root + addAsset(files, "parts.json", searchParts(root, pages)));
  const frame: PageLayoutOptions = {
    root,
    headerLink,
    navigation,
    version,
    assets: {
      style: asset("style.css"),
      script: asset("page.js"),
      icon: root + addAsset(files, "icon.svg", logoSvg),
      search: root + addAsset(files, "search.js", search),
    },
  };
  for (const [file, page] of pages) files.set(`${pagePathOf(file)}index.html`, renderPageLayout(file, page, frame));
  files.set("404.html", renderPageLayout("", render(homeFile, notFound), frame));
  return { files, contentSecurityPolicy, fallback: { file: "404.html", status: 404 } };
}

const examplePage = (file: string): string =>
  `# ${file}\n\n\`\`\`yaml file=${posix.basename(file)}\n${readFileSync(file, "utf8")}\`\`\`\n`;

function addressesFrom(root: string, file: string, sources: ReadonlyMap<string, string>, files: Files): LinkResolver {
  const pathOf = (target: string) => posix.join(posix.dirname(file), target);
  const addPicture = (path: string) => root + addAsset(files, posix.basename(path), readFileSync(path));
  return {
    link(target) {
      if (/^(\w+:|#)/.test(target)) return { address: target };
      const [name = "", anchor] = target.split("#");
      const path = pathOf(name);
      const page = [path, posix.join(path, "README.md")].find((each) => sources.has(each));
      return page ? { address: root + pagePathOf(page) + (anchor ? `#${anchor}` : "") } : { source: path };
    },
    picture(target) {
      const dark = pathOf(target.replace(/\.\w+$/, "-dark$&"));
      return { light: addPicture(pathOf(target)), ...(existsSync(dark) ? { dark: addPicture(dark) } : {}) };
    },
  };
}

/** Adds an asset and returns its path, which includes a content hash. */
function addAsset(files: Files, name: string, content: string | Uint8Array): string {
  const path = `assets/${name.replace(/\.\w+$/, `-${Bun.SHA256.hash(content, "hex").slice(0, 10)}$&`)}`;
  files.set(path, content);
  return path;
}

/** The search index as JSON. Guides rank above the reference, and pages for contributors rank last. */
function searchParts(root: string, pages: ReadonlyMap<string, RenderedPage>): string {
  const parts = [...pages]
    .filter(([file]) => file !== homeFile)
    .flatMap(([file, { title, parts: own }]) =>
      own.map(({ level, anchor, heading, text }) => ({
        address: root + pagePathOf(file) + (level === 1 ? "" : `#${anchor}`),
        page: title,
        heading,
        text,
        weight: searchWeightOf(file),
      })),
    );
  return JSON.stringify(parts);
}

function searchWeightOf(file: string): number {
  if (/^docs\/(getting-started|guides)\//.test(file)) return 1;
  return file.startsWith("docs/reference/") ? 0.6 : 0.2;
}

async function bundleSearch(partsAddress: string): Promise<string> {
  const { outputs } = await Bun.build({
    entrypoints: [`${browserDirectory}/search.js`],
    minify: true,
    define: { PARTS_ADDRESS: JSON.stringify(partsAddress) },
  });
  return outputs[0]!.text();
}
