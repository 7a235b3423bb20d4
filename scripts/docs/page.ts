/** Renders one Markdown file as HTML with Bun, adds GitHub-style anchors, and rewrites links for the site. */
import { type CodeBlock, replaceCodeBlocks } from "./blocks.ts";
import { highlight, highlightTranscript } from "./highlight.ts";
import { splitByMachine, readTranscript } from "./shell.ts";

export interface RenderedPage {
  /** Plain text. */
  readonly title: string;
  readonly html: string;
  /** The text under each heading, starting with the title. */
  readonly parts: readonly PageSection[];
}

export interface PageSection {
  readonly level: number;
  readonly anchor: string;
  /** Plain text, as is `text`. */
  readonly heading: string;
  readonly text: string;
}

/** Maps Markdown link targets to site URLs. */
export interface LinkResolver {
  /** Returns `source` if the target is a repository file that is not on the site. */
  link(target: string): { readonly address: string } | { readonly source: string };
  /** `dark` is the image for the dark theme, if there is one. */
  picture(target: string): { readonly light: string; readonly dark?: string };
}

export function renderPage(markdown: string, addresses: LinkResolver): RenderedPage {
  // Bun's renderer drops fence attributes, so code blocks are replaced by numbered comments while it runs.
  const blocks: CodeBlock[] = [];
  const prose = replaceCodeBlocks(markdown, (block) => `<!--block ${blocks.push(block) - 1}-->`);
  const html = fitElements(anchorHeadings(Bun.markdown.html(prose)), addresses)
    .replace(/<!--block (\d+)-->/g, (_, number: string) => renderBlock(blocks[Number(number)]!))
    .replace(/<!--[^]*?-->/g, "");
  const parts = partsOf(html);
  return { title: parts[0]?.heading ?? "", html, parts };
}

function renderBlock({ language, marks, text }: CodeBlock): string {
  if (language === "setup") return "";
  const file = marks.get("file");
  const caption = file ? `<div class="file">${Bun.escapeHTML(file)}</div>` : "";
  const listings =
    language === "console"
      ? splitByMachine(readTranscript(text)).map(({ machine, steps }) =>
          renderListing(highlightTranscript(steps), machine),
        )
      : [renderListing(highlight(text.trimEnd(), language), "")];
  return `<div class="block" data-language="${Bun.escapeHTML(language)}">${caption}${listings.join("")}</div>`;
}

/** The part of a block that one copy button copies. */
const renderListing = (html: string, machine: string): string =>
  `<div class="listing" data-machine="${machine}"><pre tabindex="0"><code>${html}</code></pre></div>`;

/** Adds GitHub-style anchors to headings, so that links work both on GitHub and on the site. */
function anchorHeadings(html: string): string {
  const used = new Map<string, number>();
  return html.replace(/<h(\d)>([^]*?)<\/h\1>/g, (_, level: string, inner: string) => {
    const name = plainText(inner)
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, "")
      .replaceAll(" ", "-");
    const before = used.get(name) ?? 0;
    used.set(name, before + 1);
    const anchor = before === 0 ? name : `${name}-${before}`;
    const isLinked = level !== "1" && !inner.includes("<a ");
    return `<h${level} id="${anchor}">${isLinked ? `<a href="#${anchor}">${inner}</a>` : inner}</h${level}>`;
  });
}

function fitElements(html: string, addresses: LinkResolver): string {
  // Markdown requires a header row. Drop it if it is empty, and turn empty header cells into data cells.
  const tables = html
    .replace(/<thead>\s*<tr>(<th[^>]*><\/th>)+<\/tr>\s*<\/thead>/g, "")
    .replace(/<th( [^>]*)?><\/th>/g, "<td></td>");
  // Keep browsers from wrapping a line between a flag's dashes and its name.
  const flags = tables.replace(/<code>[^<]*/g, (code) =>
    code.replace(/(?<=[> ])--?\w[\w-]{0,24}/g, '<span class="flag">$&</span>'),
  );
  return new HTMLRewriter()
    .on("table", {
      element(table) {
        table.before('<div class="table" tabindex="0">', { html: true }).after("</div>", { html: true });
      },
    })
    .on("a[href]", {
      element(link) {
        const target = addresses.link(link.getAttribute("href")!);
        if ("address" in target) return void link.setAttribute("href", target.address);
        link.tagName = "span";
        link.removeAttribute("href").setAttribute("class", "source");
        link.setAttribute("title", `${target.source} in the source code`);
      },
    })
    .on("img", {
      element(image) {
        const { light, dark } = addresses.picture(image.getAttribute("src")!);
        const picture = (address: string, theme: string) =>
          `<a class="picture ${theme}" href="${address}"><img src="${address}" alt="${image.getAttribute("alt")}" loading="lazy"></a>`;
        image.replace(dark ? picture(light, "light") + picture(dark, "dark") : picture(light, "any"), { html: true });
      },
    })
    .transform(flags);
}

function partsOf(html: string): readonly PageSection[] {
  const found = html.matchAll(/<h(\d) id="([^"]*)">([^]*?)<\/h\1>([^]*?)(?=<h\d |$)/g);
  return [...found].map(([, level, anchor, heading, body]) => ({
    level: Number(level),
    anchor: anchor!,
    heading: plainText(heading!),
    text: plainText(body!.replace(/<\/(td|th|div)>/g, " ")),
  }));
}

const entities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', "#x27": "'" };

const plainText = (html: string): string =>
  html
    .replace(/<[^>]*>/g, "")
    .replace(/&(#?\w+);/g, (entity, name: string) => entities[name] ?? entity)
    .replace(/\s+/g, " ")
    .trim();
