import { expect, test } from "bun:test";
import { accessibilityViolations, findChromium, launchBrowser } from "./browser.ts";

const chromium = await findChromium();

test.skipIf(!chromium)("axe finds a button without a name", async () => {
  await using browser = await launchBrowser(chromium!);
  const page = await browser.newPage();
  await page.setContent(`<html lang="en"><title>Page</title><main><h1>Page</h1><button></button></main></html>`);
  expect(await accessibilityViolations(page)).toEqual([expect.stringContaining("button-name at button")]);
});
