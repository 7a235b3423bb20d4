import { expect, test } from "bun:test";
import { problemDefinitions } from "#cmd/agent/problems.ts";
import { readNavigation } from "#scripts/docs/navigation.ts";
import { renderPage } from "#scripts/docs/page.ts";
import { buildDocs } from "#scripts/docs/site.ts";

const { files } = await buildDocs();
const textOf = (path: string) => Buffer.from(files.get(path) ?? "").toString();
const pages = [...files.keys()].filter((path) => path.endsWith(".html"));
const valuesOf = (path: string, attribute: string) =>
  [...textOf(path).matchAll(new RegExp(`<[^>]* ${attribute}="([^"]*)"`, "g"))].map(([, value]) => value!);
const anchors = new Map(pages.map((path) => [path, valuesOf(path, "id")]));

/** Reports whether the link `address` on the page `from` resolves. */
function exists(address: string, from: string): boolean {
  const { pathname, hash } = new URL(address, `https://node/docs/${from}`);
  const path = pathname.replace(/^\/docs\//, "").replace(/(^|\/)$/, "$&index.html");
  return files.has(path) && (hash === "" || anchors.get(path)!.includes(decodeURIComponent(hash.slice(1))));
}

test("every page is in the navigation, once", () => {
  const listed = readNavigation().flatMap(({ entries }) => entries.map(({ file }) => file));
  const expected = [...new Bun.Glob("docs/*/*.md").scanSync()];
  expect(listed.filter((file) => file.startsWith("docs/")).sort()).toEqual(expected.sort());
});

test("every problem code has the anchor that the dashboard links to", () => {
  const addresses = Object.keys(problemDefinitions).map((code) => `/docs/reference/problems/#${code.toLowerCase()}`);
  expect(addresses.filter((address) => !exists(address, ""))).toEqual([]);
});

test("page links and search results point to existing pages and headings", () => {
  const isOwn = (address: string) => !/^(https?:|\/ui\/)/.test(address);
  const broken = pages.flatMap((path) =>
    valuesOf(path, "href")
      .filter((address) => isOwn(address) && !exists(address, path))
      .map((address) => `${path}: ${address}`),
  );
  expect(broken).toEqual([]);
  const parts = JSON.parse(textOf(files.keys().find((path) => path.startsWith("assets/parts-"))!)) as {
    address: string;
  }[];
  expect(parts.filter(({ address }) => !exists(address, ""))).toEqual([]);
  expect([
    exists("/docs/guides/ingress/#get-an-https-certificate", ""),
    exists("/docs/guides/ingress/#nothing", ""),
    exists("nothing/", ""),
  ]).toEqual([true, false, false]);
});

test("pages load no external resources", () => {
  expect(
    pages.flatMap((path) => valuesOf(path, "src").filter((address) => !address.startsWith("/docs/assets/"))),
  ).toEqual([]);
});

test("every page has one title, unique anchors, and alt text for each image", () => {
  const hasOneTitle = (path: string) => textOf(path).split("<h1 ").length === 2;
  const isUnique = (path: string) => new Set(anchors.get(path)).size === anchors.get(path)!.length;
  const hasTexts = (path: string) => !/<img [^>]*alt="" loading/.test(textOf(path));
  expect(pages.filter((path) => !hasOneTitle(path) || !isUnique(path) || !hasTexts(path))).toEqual([]);
});

test("pages escape code and hide test-only markup", () => {
  const markdown =
    '# A `b` & c\n\n<!-- setup\nsecret\n-->\n\n```console not-run="no reason"\n$ echo "<i>"\n<i>\n```\n\n## D\n\n## D\n';
  const { title, html, parts } = renderPage(markdown, {
    link: (address) => ({ address }),
    picture: (light) => ({ light }),
  });
  expect(title).toBe("A b & c");
  expect(html).not.toMatch(/secret|no reason|<i>/);
  expect(parts.map(({ anchor, text }) => [anchor, text])).toEqual([
    ["a-b--c", '$ echo "<i>" <i>'],
    ["d", ""],
    ["d-1", ""],
  ]);
});

test("a site under another path links to nothing outside that path", async () => {
  const site = await buildDocs({ root: "/kubun/", headerLink: { title: "Playground", address: "/kubun/play/" } });
  const prefixes = [...site.files.values()]
    .filter((content) => typeof content === "string")
    .flatMap((text) => text.match(/(?<=(href=|src=|data-search=|"address":|fetch\()")\/\w*/g) ?? []);
  expect(new Set(prefixes)).toEqual(new Set(["/kubun"]));
});

test("no page shows a stray backslash, or names another page without linking to it", () => {
  const prose = (path: string) => textOf(path).replace(/<(code|a)\b[^]*?<\/\1>/g, "");
  const faults = pages.flatMap((path) =>
    (prose(path).match(/\\(?=<)|docs\/(guides|getting-started|reference)\/[\w-]+\.md/g) ?? []).map(
      (text) => `${path}: ${text}`,
    ),
  );
  expect(faults).toEqual([]);
});

test("the CLI reference has an index of commands, and shows the usage that --help shows", () => {
  const page = textOf("reference/cli/index.html");
  expect(page.slice(page.indexOf("<main"), page.indexOf('id="agent-'))).toContain('href="#agent-port-forward"');
  expect(page).toContain("agent port-forward [flags] POD|TYPE/NAME");
  expect(anchors.get("reference/cli/index.html")).toContain("agent-apply");
});
