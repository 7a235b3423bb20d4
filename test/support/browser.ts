/** Chromium and Firefox, driven by Playwright, and the accessibility rules of axe. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import axe from "axe-core";
import type * as Playwright from "playwright-core";
import { type Browser, chromium, type Page } from "playwright-core";
import { debianArchitecture } from "#scripts/tools.ts";

export type { Browser, Page };

/** `executablePath` is the path of the `chromium` tool. The browser uses the same fonts on every machine. */
export function launchBrowser(executablePath: string, flags: readonly string[] = []): Promise<Browser> {
  const args = ["--disable-gpu", "--font-render-hinting=none", "--disable-lcd-text", ...flags];
  return chromium.launch({ executablePath, env: environmentOf(executablePath), args });
}

/** Uses WebDriver BiDi, through an earlier Playwright: later ones send a command that Firefox 157 lacks. */
export async function launchFirefox(executablePath: string, gtkPath: string): Promise<Browser> {
  const { firefox } = (await import("playwright-firefox-core")) as unknown as typeof Playwright;
  const env = environmentOf(gtkPath);
  const LD_LIBRARY_PATH = `${dirname(executablePath)}:${env.LD_LIBRARY_PATH}`;
  // Pages may read only the usual font directories.
  const fonts = resolve(gtkPath, "../../../../usr/share/fonts");
  const firefoxUserPrefs = { "security.sandbox.content.read_path_whitelist": `${realpathSync(fonts)}/,${fonts}/` };
  return firefox.launch({ channel: "moz-firefox", executablePath, firefoxUserPrefs, env: { ...env, LD_LIBRARY_PATH } });
}

function environmentOf(toolPath: string) {
  const root = resolve(toolPath, "../../../..");
  const directories = ["lib", "usr/lib"].map((directory) => join(directory, debianArchitecture));
  // The machine's libraries come first, because its libc must match its loader.
  const libraries = ["/", root].flatMap((base) =>
    directories.flatMap((directory) => [join(base, directory), join(base, directory, "pulseaudio")]),
  );
  const fonts = join(mkdtempSync(join(tmpdir(), "kubun-fonts-")), "fonts.conf");
  writeFileSync(fonts, fontConfiguration(root));
  process.once("exit", () => rmSync(dirname(fonts), { recursive: true, force: true }));
  return { ...process.env, LD_LIBRARY_PATH: libraries.join(":"), FONTCONFIG_FILE: fonts };
}

function fontConfiguration(root: string): string {
  const families = { "system-ui": "Inter", "sans-serif": "Inter", sans: "Inter", monospace: "DejaVu Sans Mono" };
  const aliases = Object.entries(families).map(
    ([generic, family]) => `<alias><family>${generic}</family><prefer><family>${family}</family></prefer></alias>`,
  );
  const directories = `<dir>${root}/usr/share/fonts</dir><cachedir>${root}/var/cache/fontconfig</cachedir>`;
  return `<fontconfig>${directories}${aliases.join("")}</fontconfig>`;
}

/** Returns one line for each element that violates WCAG 2.2 AA or an axe best practice. */
export async function accessibilityViolations(page: Page): Promise<readonly string[]> {
  // Unlike a script element, `evaluate` is not subject to the page's Content-Security-Policy.
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];
  const options = JSON.stringify({ runOnly: tags, resultTypes: ["violations"], preload: false });
  const violations = await page.evaluate<axe.Result[]>(`axe.run(${options}).then((result) => result.violations)`);
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ target, failureSummary }) => `${id} at ${target.join(" ")}: ${failureSummary}`),
  );
}
