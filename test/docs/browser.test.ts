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
      await page.locator("dialog li:first-child", { hasText: "Replace a certificate authority" }).waitFor();
      expect(await accessibilityViolations(page)).toEqual([]);
      await page.keyboard.press("ArrowDown");
      await page.keyboard.press("Enter");
      await page.waitForURL("**/docs/guides/certificates/#replace-a-certificate-authority");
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

  const touch = { viewport: phone, hasTouch: true, isMobile: true };

  test("each machine has its own copy button, which a phone shows before any tap", () =>
    visit({ ...touch, permissions: ["clipboard-read", "clipboard-write"] }, async (page) => {
      await page.goto("/docs/getting-started/install/");
      const buttons = page.locator(".block", { hasText: "m3$" }).getByRole("button");
      expect(await buttons.allTextContents()).toEqual(["Copy for m1", "Copy for m2", "Copy for m3", "Copy for m1"]);
      expect(await page.evaluate<string>('getComputedStyle(document.querySelector(".copy")).opacity')).toBe("1");
      await buttons.nth(1).tap();
      const copied = await eventually(
        "the copy",
        async () => (await page.evaluate<string>("navigator.clipboard.readText()")) || false,
      );
      expect(copied).toBe("sudo ./agent install --join m1 --token-file token");
    }));

  test("a tap beside the menu closes it, and opens no link underneath", () =>
    visit(touch, async (page) => {
      await page.goto("/docs/");
      const card = page.locator("main li").first();
      await card.scrollIntoViewIfNeeded();
      const { x, y, width, height } = (await card.boundingBox())!;
      await page.evaluate('document.querySelector("main").onclick = () => !(document.title = "tapped")');
      await page.getByRole("button", { name: "Pages" }).tap();
      await page.touchscreen.tap(x + width - 5, y + height / 2);
      await page.getByRole("navigation", { name: "Pages" }).waitFor({ state: "hidden" });
      expect(await page.title()).not.toBe("tapped");
    }));

  test("a phone has a table of contents, even at the end of a long page", () =>
    visit(touch, async (page) => {
      await page.goto("/docs/reference/cli/#agent-completion");
      const button = page.getByRole("button", { name: "On this page" });
      expect((await button.boundingBox())!.y).toBeGreaterThanOrEqual(0);
      await button.tap();
      const outline = page.locator("#page-outline");
      await outline.getByRole("link", { name: "agent backup restore", exact: true }).tap();
      await page.waitForURL("**/#agent-backup-restore");
      await outline.waitFor({ state: "hidden" });
    }));

  test.each([desktop, phone])("the menu shows the current page without scrolling in %o", ({ width }) =>
    visit({ viewport: { width, height: 400 } }, async (page) => {
      await page.goto("/docs/reference/conformance/");
      if (width === phone.width) await page.getByRole("button", { name: "Pages" }).click();
      await eventually("the current page is in view", async () => {
        const { y, height } = (await page.locator("[aria-current]").boundingBox())!;
        return y >= 0 && y + height <= 400;
      });
      expect(await page.evaluate<number>("scrollY")).toBe(0);
    }),
  );

  test("a table that is wider than the screen says so until its last column is in view", () =>
    visit(touch, async (page) => {
      await page.goto("/docs/bench/results/");
      const table = page.locator(".table").first();
      await table.and(page.locator(".has-more")).waitFor();
      await page.evaluate('document.querySelector(".table").scrollLeft = 10000');
      await table.and(page.locator(":not(.has-more)")).waitFor();
    }));

  test("the search says when no section has all the words", () =>
    visit({}, async (page) => {
      await page.goto("/docs/");
      await page.keyboard.press("/");
      await page.keyboard.type("backup xylophone");
      await page.getByRole("status").filter({ hasText: "No section has all of these words" }).waitFor();
    }));
});
