/** The documentation site in Chromium, served as the API server serves it. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { openWebAssets, writeWebAssets } from "#lib/web-assets/io.ts";
import { buildDocs } from "#scripts/docs/site.ts";
import { cachedTool } from "#scripts/tools.ts";
import { accessibilityViolations, type Browser, launchBrowser, type Page } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const chromium = cachedTool("chromium");
const phone = { width: 360, height: 740 };
const desktop = { width: 1400, height: 900 };

describe.skipIf(cannotRun(noTool("chromium")))("the documentation in a browser", () => {
  let browser: Browser;
  let server: Bun.Server<undefined>;
  beforeAll(async () => {
    const directory = testDirectory();
    await writeWebAssets(directory, await buildDocs());
    const serve = openWebAssets(directory);
    server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: async (request) => (await serve(request, new URL(request.url)))!,
    });
    browser = await launchBrowser(chromium!);
  });
  afterAll(async () => {
    await browser.close();
    await server.stop(true);
  });

  /** Fails on a script error, a Content-Security-Policy violation, or a request to another host. */
  async function visit(options: Parameters<Browser["newPage"]>[0], act: (page: Page) => Promise<void>): Promise<void> {
    await using page = await browser.newPage({ baseURL: server.url.href, viewport: desktop, ...options });
    const faults: string[] = [];
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
    page.on("request", (request) => request.url().startsWith(server.url.href) || faults.push(request.url()));
    await act(page);
    expect(faults).toEqual([]);
  }

  // These pages have all kinds of elements: cards, pictures, tables, and blocks in each language.
  test.each([
    ["", "light", desktop],
    ["", "dark", phone],
    ["getting-started/concepts/", "dark", desktop],
    ["guides/from-kubernetes/", "light", phone],
    ["contributing/", "light", desktop],
  ] as const)("/docs/%s is accessible in %s, and fits %o", (path, colorScheme, viewport) =>
    visit({ colorScheme, viewport }, async (page) => {
      await page.goto(`/docs/${path}`);
      expect(await accessibilityViolations(page)).toEqual([]);
      expect(await page.evaluate<number>("document.documentElement.scrollWidth")).toBeLessThanOrEqual(viewport.width);
    }),
  );

  test("search works by keyboard and tolerates a typo", () =>
    visit({}, async (page) => {
      await page.goto("/docs/");
      await page.keyboard.press("/");
      await page.keyboard.type("replacing certificate autority");
      await page.locator("dialog li:first-child", { hasText: "Replacing a certificate authority" }).waitFor();
      expect(await accessibilityViolations(page)).toEqual([]);
      await page.keyboard.press("ArrowDown");
      await page.keyboard.press("Enter");
      await page.waitForURL("**/docs/guides/certificates/#replacing-a-certificate-authority");
    }));

  test("the mobile layout has a menu, and the theme choice persists", () =>
    visit({ viewport: phone, colorScheme: "light" }, async (page) => {
      await page.goto("/docs/");
      await page.getByRole("button", { name: "Switch between light and dark" }).click();
      await page.getByRole("button", { name: "Pages" }).click();
      const menu = page.getByRole("navigation", { name: "Pages" });
      await menu.getByText("Reference", { exact: true }).click();
      await menu.getByRole("link", { name: "Limits", exact: true }).click();
      await page.waitForURL("**/docs/reference/limits/");
      expect(await page.evaluate<string>("getComputedStyle(document.body).colorScheme")).toBe("dark");
    }));

  test("the copy button leaves out prompts and output", () =>
    visit({ permissions: ["clipboard-read", "clipboard-write"] }, async (page) => {
      await page.goto("/docs/getting-started/concepts/");
      await page.getByRole("button", { name: "Copy" }).first().click();
      const copied = await eventually(
        "the copy",
        async () => (await page.evaluate<string>("navigator.clipboard.readText()")) || false,
      );
      expect(copied).toBe("sudo agent get nodes");
    }));
});
