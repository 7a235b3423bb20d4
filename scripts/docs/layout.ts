/** The layout around each page's text: header, navigation, table of contents and search. */
import { pagePathOf, type NavigationEntry, homeFile, type NavigationSection } from "./navigation.ts";
import type { RenderedPage } from "./page.ts";

export interface SiteLocation {
  /** The URL path of the home page, with a trailing slash. */
  readonly root: string;
  /** The application that is served next to the documentation. */
  readonly headerLink: { readonly title: string; readonly address: string };
}

export interface PageLayoutOptions extends SiteLocation {
  readonly navigation: readonly NavigationSection[];
  readonly version: string;
  readonly assets: Readonly<Record<"style" | "script" | "search" | "icon", string>>;
}

const escape = Bun.escapeHTML;

export function renderPageLayout(
  file: string,
  page: RenderedPage,
  { root, headerLink, navigation, version, assets }: PageLayoutOptions,
): string {
  const section = navigation.find(({ entries }) => entries.some((entry) => entry.file === file));
  const isHome = file === homeFile;
  return `<!doctype html>
<html lang="en" data-search="${assets.search}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${isHome ? "" : `${escape(page.title)} · `}kubun documentation</title>
<link rel="icon" href="${assets.icon}">
<link rel="stylesheet" href="${assets.style}">
<script src="${assets.script}"></script>
</head>
<body${isHome ? ' class="home"' : ""}>
<header>
<a class="skip" href="#page-text">Skip to the text</a>
<button id="open-menu" popovertarget="page-menu" aria-label="Pages">${icon("M4 7h16M4 12h16M4 17h16")}</button>
<a class="brand" href="${root}"><img src="${assets.icon}" alt="" width="26" height="26">kubun <span>docs ${escape(version)}</span></a>
<button id="open-search" aria-label="Search" aria-keyshortcuts="/">${icon("M4 11a7 7 0 1 0 14 0 7 7 0 1 0-14 0m12 5 4.5 4.5")}<span>Search</span><kbd aria-hidden="true">/</kbd></button>
<a class="dashboard" href="${headerLink.address}">${headerLink.title}</a>
<button id="switch-theme" aria-label="Switch between light and dark">${icon("M20 14.5A8.5 8.5 0 1 1 9.5 4a7 7 0 0 0 10.5 10.5Z")}</button>
</header>
<div class="columns">
<nav id="page-menu" popover aria-label="Pages">${navigation.map((each) => menuSection(root, each, file, each === (section ?? navigation[0]))).join("")}${scrim("page-menu")}</nav>
${isHome ? "" : outline(page)}
<main id="page-text"${file.endsWith(".ko.md") ? ' lang="ko"' : ""}>
${section ? `<p class="section">${escape(section.title)}</p>` : ""}
${page.html}
${neighbours(root, file, navigation)}
</main>
</div>
<dialog id="search-dialog" aria-label="Search">
<input type="search" aria-label="Search the documentation" placeholder="Search the documentation" autocomplete="off">
<p role="status"></p>
<ul></ul>
</dialog>
</body>
</html>
`;
}

const icon = (path: string): string =>
  `<svg viewBox="0 0 24 24" width="20" height="20" aria-hidden="true"><path d="${path}"/></svg>`;

/** Covers the page beside an open popover, because a tap on a popover's backdrop would also reach the link under it. */
const scrim = (popover: string): string =>
  `<button class="scrim" popovertarget="${popover}" popovertargetaction="hide" aria-label="Close"></button>`;

function menuSection(root: string, { title, entries }: NavigationSection, current: string, isOpen: boolean): string {
  const item = ({ file, title: name }: NavigationEntry) =>
    `<li><a href="${root}${pagePathOf(file)}"${file === current ? ' aria-current="page"' : ""}>${escape(name)}</a></li>`;
  return `<details${isOpen ? " open" : ""}><summary>${escape(title)}</summary><ul>${entries.map(item).join("")}</ul></details>`;
}

function outline({ parts }: RenderedPage): string {
  const items = parts
    .filter(({ level }) => level === 2 || level === 3)
    .map(({ level, anchor, heading }) => `<li class="level-${level}"><a href="#${anchor}">${escape(heading)}</a></li>`);
  if (items.length < 2) return "";
  return `<nav class="outline" aria-label="On this page"><button id="open-outline" popovertarget="page-outline">On this page</button>
<div id="page-outline" popover><p>On this page</p><ul>${items.join("")}</ul>${scrim("page-outline")}</div></nav>`;
}

function neighbours(root: string, file: string, navigation: readonly NavigationSection[]): string {
  const entries = navigation.flatMap((section) => section.entries);
  const index = entries.findIndex((entry) => entry.file === file);
  if (index < 0) return "";
  const link = (entry: NavigationEntry | undefined, relation: string, label: string) =>
    entry
      ? `<a rel="${relation}" href="${root}${pagePathOf(entry.file)}"><span>${label}</span>${escape(entry.title)}</a>`
      : "";
  const links = link(entries[index - 1], "prev", "Previous") + link(entries[index + 1], "next", "Next");
  return `<nav class="neighbours" aria-label="Previous and next page">${links}</nav>`;
}
