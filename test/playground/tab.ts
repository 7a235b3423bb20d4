/** Drives the playground in a Chromium tab by button names, as a learner would. */
import type { BrowserContextOptions } from "playwright-core";
import type { Language } from "#dashboard/model/index.ts";
import type { WebAssets } from "#lib/web-assets/index.ts";
import { lessonById } from "#playground/lessons/index.ts";
import { type Texts, texts } from "#playground/texts.ts";
import type { Browser, Page } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import type { Learner } from "./solutions.ts";

/** Serves files under a path without kubun's headers, like a plain web server. */
export function serveStaticFiles({
  files,
}: WebAssets): { readonly url: string; readonly requests: string[] } & AsyncDisposable {
  const requests: string[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      const { pathname } = new URL(url);
      const name = pathname.replace("/some/folder/", "") || "index.html";
      if (!files.has(name)) requests.push(pathname);
      const headers = { "content-type": Bun.file(name).type, "cache-control": "max-age=3600" };
      return new Response(files.get(name), { status: files.has(name) ? 200 : 404, headers });
    },
  });
  return { url: `${server.url.href}some/folder/`, requests, [Symbol.asyncDispose]: () => server.stop(true) };
}

export class PlaygroundTab implements Learner {
  readonly page: Page;
  readonly t: Texts;
  /** Script errors and requests to other hosts. */
  readonly faults: string[] = [];
  readonly #files: Record<string, string>;

  private constructor(page: Page, language: Language, lesson: string) {
    this.page = page;
    this.t = texts[language];
    this.#files = { ...lessonById(lesson).files };
  }

  /** Opens the playground, and waits until three nodes are ready. */
  static async open(
    browser: Pick<Browser, "newPage">,
    url: string,
    options: BrowserContextOptions & { locale?: Language } = {},
  ) {
    const { origin, hash } = new URL(url);
    const page = await browser.newPage({ viewport: { width: 1400, height: 900 }, locale: "en", ...options });
    page.setDefaultTimeout(90_000);
    const tab = new PlaygroundTab(page, options.locale ?? "en", hash.slice(1));
    page.on("pageerror", (error) => tab.faults.push(error.stack ?? error.message));
    page.on("console", (message) => message.type() === "error" && tab.faults.push(message.text()));
    page.on(
      "request",
      (request) =>
        request.url().startsWith("http") && !request.url().startsWith(origin) && tab.faults.push(request.url()),
    );
    await page.goto(url);
    await page.locator('[data-state="ready"]').nth(2).waitFor({ state: "attached" });
    return tab;
  }

  [Symbol.asyncDispose] = () => this.page.close();

  button(name: string) {
    return this.page.getByRole("button", { name, exact: true });
  }

  /** Presses a button, and accepts its question. Without this, Playwright dismisses every question. */
  async confirm(name: string, answer?: string): Promise<void> {
    const accepted = this.page.waitForEvent("dialog").then((dialog) => dialog.accept(answer));
    await Promise.all([accepted, this.button(name).click()]);
  }

  async type(line: string): Promise<string> {
    await this.page.getByLabel(this.t.command, { exact: true }).fill(line);
    await this.page.keyboard.press("Enter");
    return this.#output(line);
  }

  async edit(file: string, from: string | RegExp, to: string): Promise<void> {
    const changed = this.#files[file]!.replace(from, to);
    if (changed === this.#files[file]) throw new Error(`${file} does not contain ${from}`);
    await this.write(file, changed);
  }

  async write(file: string, text: string): Promise<void> {
    this.#files[file] = text;
    await this.button(file).click();
    await this.page.locator(".cm-content").click();
    await this.page.keyboard.press("ControlOrMeta+a");
    await this.page.keyboard.insertText(text);
  }

  async submit(file: string): Promise<void> {
    await this.button(file).click();
    await this.button(file.endsWith(".js") ? this.t.run : this.t.apply).click();
    await this.#output(file);
  }

  async pressPower(node: string): Promise<void> {
    const names = [this.t.switchOff(node), this.t.switchOn(node)];
    if (await this.button(names[1]!).isVisible()) names.reverse();
    await this.button(names[0]!).click();
    await this.button(names[1]!).waitFor();
  }

  async press(name: "addNode" | "skipMinute" | "slowMotion"): Promise<void> {
    await this.button(this.t[name]).click();
    await this.page.locator('.cluster[aria-busy="false"]').waitFor();
  }

  async deletePod(prefix: string): Promise<void> {
    await this.page
      .getByRole("button", { name: new RegExp(`^${this.t.deletePod} ${prefix}.*Running`) })
      .first()
      .click();
  }

  async stepToStart(onStep?: (caption: string) => Promise<unknown>): Promise<void> {
    for (let last = "", verb = ""; verb !== "start";) {
      const caption = this.page.locator(`.caption[data-step]:not([data-step="${last}"])`);
      last = (await caption.getAttribute("data-step"))!;
      verb = (await caption.getAttribute("data-verb"))!;
      await onStep?.(await caption.innerText());
      await this.button(this.t.step).click();
    }
  }

  async leader(): Promise<string> {
    return (await this.page.locator('[data-role="leader"]').getAttribute("data-node"))!;
  }

  async reach(metCount: number, isSlow = false): Promise<void> {
    await eventually(`${metCount} goals are met`, async () => {
      if (isSlow) await this.press("skipMinute");
      return (await this.#metCount()) >= metCount;
    });
  }

  async stayAt(metCount: number): Promise<void> {
    await this.press("skipMinute");
    const count = await this.#metCount();
    if (count !== metCount) throw new Error(`${count} goals are met, and not ${metCount}`);
  }

  #metCount(): Promise<number> {
    return this.page.locator(".task .met").count();
  }

  /** Waits for the last command, which must contain this text, to finish. */
  async #output(command: string): Promise<string> {
    await this.page.locator('.console[data-busy="false"] .typed').last().filter({ hasText: command }).waitFor();
    return (await this.page.locator(".console pre:not(.typed):not(:has(~ .typed))").allTextContents()).join("");
  }
}
