/** What must hold on every page. The pages and their actions are found by following links, so a new one is covered. */
import { describe, expect, test } from "bun:test";
import type { Locator } from "playwright-core";
import type { Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { goTo } from "./sample.ts";
import { missingToolsOf, useSite } from "./site.ts";

const textField = ":is(form textarea, form input:not([type]), .cm-content:not([aria-readonly])):visible";
const actionButtons = "main button.button:visible:enabled:not([aria-pressed], .row-more)";

const isWrite = ({ method, url }: Request) => method !== "GET" && !/selfsubject|dryRun=All/.test(url);

/** Resolves when the page has had no unanswered request for two frames in a row. */
async function settle(page: Page): Promise<void> {
  await page.evaluate(`(async () => {
    if (!window.unanswered) {
      const plain = window.fetch;
      window.unanswered = new Set();
      window.fetch = (...args) => {
        const answer = plain(...args).then((response) => response.clone().text().then(() => response));
        const end = () => window.unanswered.delete(answer);
        window.unanswered.add(answer);
        answer.then(end, end);
        return answer;
      };
    }
    const isBusy = () => window.unanswered.size > 0 || document.querySelector(".loading, [aria-busy=true]");
    for (let quiet = 0, frames = 0; quiet < 3 && frames < 1000; frames++, quiet = isBusy() ? 0 : quiet + 1)
      await new Promise(requestAnimationFrame);
  })()`);
}

async function show(page: Page, path: string): Promise<void> {
  await goTo(page, path);
  await settle(page);
}

const pathsOf = async (links: Locator) =>
  (await links.evaluateAll((all) => all.map((each) => each.getAttribute("href")!))).map((href) =>
    href.slice("/ui/".length),
  );

/** Returns the pages of the menu and of link buttons, the first object of each kind in their lists, and its tabs. */
async function crawl(page: Page): Promise<readonly string[]> {
  // This page waits for discovery, on which the menu depends.
  await show(page, `kinds${new URL(page.url()).search}`);
  const found = new Map<string, string>();
  const add = (path: string) => {
    const { pathname, searchParams } = new URL(path, "http://page/");
    const key = `${pathname.split("/").slice(0, 3).join("/")} ${pathname.split("/").length > 3} ${searchParams.get("tab")}`;
    if (!found.has(key)) found.set(key, path);
  };
  (await pathsOf(page.locator(':is(nav.menu, header) a[href^="/ui/"]'))).forEach(add);
  for (const path of found.values()) {
    await show(page, path);
    const links =
      path.startsWith("kinds") || path.includes("events")
        ? "a.button"
        : "a.button, .tabs a, .row-link, .applications h2 a";
    (await pathsOf(page.locator(`main :is(${links})[href^="/ui/"]`))).forEach(add);
  }
  return [...found.values()];
}

/** Returns the questions that the page asks. It answers no to each. */
function listenToQuestions(page: Page) {
  const state = { asked: 0 };
  page.on("dialog", (question) => {
    state.asked++;
    void question.dismiss();
  });
  return state;
}

/** Calls `press` with each button of the page, and of the details of each table's first row. */
async function forEachAction(page: Page, path: string, press: (button: Locator) => Promise<void>): Promise<void> {
  const closeDialog = async () => {
    if (await page.getByRole("dialog").count())
      await page
        .getByRole("dialog")
        .getByRole("button", { name: /^(Cancel|Close)$/ })
        .click();
    for (const close of (await page.locator(".toast button:last-child").all()).reverse())
      await close.dispatchEvent("click");
  };
  await show(page, path);
  for (let at = 0; at < (await page.locator(actionButtons).count()); at++) {
    await press(page.locator(actionButtons).nth(at));
    await closeDialog();
    await show(page, path);
  }
  for (const details of await page.locator('main [aria-rowindex="2"] .row-more').all()) {
    const buttons = page.locator(".row-details button:enabled:not(:last-child)");
    for (let at = 0, count = 1; at < count; at++) {
      await details.click();
      await settle(page);
      count = await buttons.count();
      if (at < count) await press(buttons.nth(at));
      await closeDialog();
    }
  }
}

for (const browser of ["chromium", "firefox"] as const)
  describe.skipIf(cannotRun(...missingToolsOf(browser)))(`every page in ${browser}`, () => {
    const site = useSite(browser);
    let paths: readonly string[];

    test("is found by following links", async () => {
      const page = await site.open("deploy?namespace=default");
      await page.getByLabel("Image", { exact: true }).fill("web:1");
      await page.getByLabel("Name", { exact: true }).fill("shop");
      await page.getByRole("main").getByRole("button", { name: "Deploy" }).click();
      await page.getByRole("heading", { name: "shop" }).waitFor();
      paths = await crawl(page);
      expect(paths.join()).toMatch(/(?=.*compose)(?=.*backups)(?=.*deploy\/shop)(?=.*cronjobs.batch\/[^,]*tab=yaml)/);
    });

    test("asks before Back, a link, a reload or another language discards a draft", async () => {
      const page = await site.open("");
      const questions = listenToQuestions(page);
      let drafts = 0;
      for (const path of paths) {
        await show(page, "dns");
        await show(page, path);
        const field = page.getByRole("main").locator(textField).first();
        if ((await field.count()) === 0) continue;
        drafts++;
        await field.press("x");
        questions.asked = 0;
        await page.evaluate("history.back()");
        await eventually(`a question on ${path}`, async () => questions.asked === 1 && page.url().endsWith(path));
        await page.getByRole("link", { name: "Overview" }).click();
        await page.getByLabel("Language").selectOption("ko");
        const isReloadStopped = await page.evaluate(`!dispatchEvent(new Event("beforeunload", { cancelable: true }))`);
        const text = await field.evaluate((each) => (each.value ?? each.textContent) as string);
        expect([path, questions.asked, isReloadStopped, text[0]]).toEqual([path, 3, true, "x"]);
        expect(await page.evaluate("Object.keys({ ...localStorage, ...sessionStorage })")).toEqual(["kubun.token"]);
      }
      expect(drafts).toBeGreaterThan(6);
    });

    test("sends each action once after a double click, and asks before Escape discards a dialog's text", async () => {
      const page = await site.open("");
      await site.loadScripts(page);
      const questions = listenToQuestions(page);
      const writes: string[] = [];
      site.intercept = (request) =>
        isWrite(request) && writes.push(`${request.method} ${request.url}`)
          ? Response.json({ message: "refused by the test" }, { status: 400 })
          : undefined;
      let actions = 0;
      for (const path of paths.filter((each) => !each.includes("tab=") || each.includes("tab=history")))
        await forEachAction(page, path, async (button) => {
          await button.dblclick();
          await settle(page);
          const submit = page.getByRole("dialog").locator("button[type=submit]");
          if (await submit.count()) {
            expect([path, writes]).toEqual([path, []]);
            const field = page.getByRole("dialog").locator(textField).first();
            if (await field.count()) {
              const { asked } = questions;
              await field.fill("typed");
              await field.press("Escape");
              expect([path, questions.asked - asked, await field.inputValue()]).toEqual([path, 1, "typed"]);
            }
            await submit.dblclick();
            await settle(page);
          }
          actions += writes.length;
          expect([path, [...new Set(writes)]]).toEqual([path, writes.splice(0)]);
        });
      expect(actions).toBeGreaterThan(25);
    });

    test("offers a read-only user nothing that is refused, and starts in their namespace", async () => {
      const page = await site.open("", { user: "viewer" });
      await page.getByText("Some checks were skipped").waitFor();
      expect(page.url()).toEndWith("?namespace=default");
      await site.loadScripts(page);
      const writes: string[] = [];
      site.intercept = (request): undefined => {
        if (isWrite(request)) writes.push(request.url);
      };
      for (const path of await crawl(page)) {
        await forEachAction(page, path, async (button) => {
          const name = await button.evaluate((each) => each.ariaLabel ?? each.textContent);
          await button.click();
          await settle(page);
          const asks = name === "Custom range" ? 0 : await page.getByRole("dialog").locator("[type=submit]").count();
          expect([path, name, asks, writes]).toEqual([path, name, 0, []]);
        });
        const alerts = await page
          .getByRole("alert")
          .filter({ hasText: /permission|forbidden/ })
          .allTextContents();
        expect([path, alerts, await page.getByRole("main").locator(textField).count()]).toEqual([path, [], 0]);
      }
    });

    test("says when the server stops answering, and recovers", async () => {
      const page = await site.open("");
      await page.getByText("No problems found").or(page.locator(".problem")).first().waitFor();
      await crawl(page);
      await show(page, "");
      site.intercept = () => new Promise(() => {});
      const notice = page.getByRole("alert").getByText("The server is not responding. This page has not been updated");
      await notice.waitFor();
      expect(await page.locator(".tile strong").allTextContents()).toEqual(["?", "?", "?"]);
      for (const path of paths) {
        await goTo(page, path);
        expect([path, await notice.count()]).toEqual([path, 1]);
      }
      site.intercept = undefined;
      await goTo(page, "objects/configmaps");
      await site.cluster.apply("{ apiVersion: v1, kind: ConfigMap, metadata: { name: after-outage } }");
      await page.getByRole("link", { name: "after-outage" }).waitFor();
      await notice.waitFor({ state: "detached" });
    });

    test("shows a row's actions to a finger at 390 pixels, and to the keyboard", async () => {
      const desktop = await site.open("");
      // WebDriver BiDi cannot emulate a touch screen.
      const hasTouch = browser === "chromium";
      const phone = await site.open("", {
        viewport: { width: 390, height: 700 },
        ...(hasTouch && { hasTouch, isMobile: true }),
      });
      const labelsOf = (buttons: Locator) => buttons.evaluateAll((all) => all.map((each) => each.ariaLabel));
      let actions = 0;
      for (const path of paths) {
        await show(phone, path);
        const fits = await phone.getByRole("main").evaluate((main) => main.scrollWidth <= main.clientWidth);
        expect([path, fits]).toEqual([path, true]);
        const rows = 'main [aria-rowindex="2"]';
        for (const [at, row] of (await phone.locator(rows).all()).entries()) {
          await show(desktop, path);
          await desktop.locator(rows).nth(at).hover();
          await settle(desktop);
          const hovered = await labelsOf(desktop.locator(rows).nth(at).locator(".row-actions .button"));
          actions += hovered.length;
          const details = row.getByRole("button", { name: "Details" });
          expect([path, await details.getAttribute("tabindex")]).toEqual([path, "0"]);
          await (hasTouch ? details.tap() : details.press("Enter"));
          await settle(phone);
          expect([path, await labelsOf(phone.locator(".row-details .actions .square:visible"))]).toEqual([
            path,
            hovered,
          ]);
          await phone.keyboard.press("Escape");
        }
      }
      expect(actions).toBeGreaterThan(15);
    });
  });
