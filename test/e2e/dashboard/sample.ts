/** A cluster with the objects of shop.yaml, and browsers that are signed in to its dashboard. */
import { expect } from "bun:test";
import { join } from "node:path";
import type { BrowserContextOptions } from "playwright-core";
import { accessibilityViolations, type Browser, type Page } from "../../support/browser.ts";
import { agentPath, Cluster } from "../../support/cluster.ts";
import { eventually } from "../../support/eventually.ts";
import { importBusybox } from "../images.ts";

export const serverOrigin = "https://127.0.0.1:6443";

export async function startShop(...flags: readonly string[]): Promise<Cluster> {
  const cluster = new Cluster(["--node-name", "m1", ...flags]);
  try {
    await cluster.start();
    await importBusybox(cluster);
    await cluster.must(["apply", "-f", join(import.meta.dir, "shop.yaml")]);
    await cluster.must(["-n", "shop", "rollout", "status", "deploy/web", "statefulset/database"]);
    return cluster;
  } catch (error) {
    await cluster[Symbol.asyncDispose]();
    throw error;
  }
}

export interface DashboardCommand extends AsyncDisposable {
  /** Signs in one browser. */
  readonly link: string;
  readonly origin: string;
}

/** Runs `agent dashboard`. */
export async function startDashboardCommand(kubeconfig: string): Promise<DashboardCommand> {
  const child = Bun.spawn([agentPath, "dashboard", "--no-open", "--kubeconfig", kubeconfig], { stdin: "ignore" });
  let output = "";
  void child.stdout.pipeTo(
    new WritableStream({
      write: (bytes) => {
        output += Buffer.from(bytes).toString();
      },
    }),
  );
  const link = await eventually("the link of agent dashboard", async () => /http:\S+(?=\n)/.exec(output)?.[0]);
  return {
    link,
    origin: new URL(link).origin,
    async [Symbol.asyncDispose]() {
      child.kill("SIGINT");
      await child.exited;
    },
  };
}

export interface OpenedPage {
  readonly page: Page;
  /** Page exceptions, Content-Security-Policy violations, and requests to other hosts. */
  readonly faults: string[];
}

/** Opens the address in a fresh browser context, without stored state. */
export async function openBrowserPage(
  browser: Browser,
  address: string,
  options: BrowserContextOptions = {},
): Promise<OpenedPage> {
  const page = await browser.newPage({
    ignoreHTTPSErrors: true,
    locale: "en-GB",
    timezoneId: "UTC",
    viewport: { width: 1280, height: 800 },
    ...options,
  });
  page.setDefaultTimeout(45_000);
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.stack || error.message));
  page.on("console", (message) => message.text().includes("Content Security Policy") && faults.push(message.text()));
  page.on(
    "request",
    (request) => new URL(request.url()).origin !== new URL(address).origin && faults.push(request.url()),
  );
  await page.goto(address);
  return { page, faults };
}

/** Shows `/ui/PATH` without loading the page again, as the browser's Back button does. It discards a draft. */
export async function goTo(page: Page, path: string): Promise<void> {
  await page.locator("nav").first().waitFor({ state: "attached" });
  await page.evaluate(`{
    const ask = confirm;
    confirm = () => true;
    history.pushState(null, "", ${JSON.stringify(`/ui/${path}`)});
    dispatchEvent(new PopStateEvent("popstate"));
    confirm = ask;
  }`);
}

export const desktop = { width: 1280, height: 800 };

/** Checks the page with axe, and that it fits a phone. */
export async function inspect(page: Page, name: string, height = 1500): Promise<void> {
  // Retry once, because live data can remove an element while axe inspects it.
  if ((await accessibilityViolations(page)).length > 0) expect(await accessibilityViolations(page)).toEqual([]);
  const directory = process.env["KUBUN_SCREENSHOTS"];
  const fits = `[document.documentElement, document.querySelector("main")].every((each) => each.scrollWidth <= each.clientWidth)`;
  for (const width of [desktop.width, 360]) {
    await page.setViewportSize({ width, height });
    await eventually("a page without overflow", () => page.evaluate<boolean>(fits));
    if (directory) await page.screenshot({ path: `${directory}/${name}-${width}.png`, animations: "disabled" });
  }
  await page.setViewportSize(desktop);
}
