import { expect, test } from "bun:test";
import { cachedTool } from "#scripts/tools.ts";
import { accessibilityViolations, launchBrowser } from "./browser.ts";
import { cannotRun, noTool } from "./skip.ts";

const chromium = cachedTool("chromium");

test.skipIf(cannotRun(noTool("chromium")))("axe detects a button without an accessible name", async () => {
  await using browser = await launchBrowser(chromium!);
  const page = await browser.newPage();
  await page.setContent(`<html lang="en"><title>Page</title><main><h1>Page</h1><button></button></main></html>`);
  expect(await accessibilityViolations(page)).toEqual([expect.stringContaining("button-name at button")]);
});
