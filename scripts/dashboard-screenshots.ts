/**
 * Takes the light and dark screenshots for docs/guides/dashboard.md, using the dashboard tests' cluster. It first waits
 * for the charts to accumulate data. Needs root.
 *
 * ```
 * bun scripts/build.ts && bun scripts/dashboard-screenshots.ts [--minutes 10]
 * ```
 */
import { reexecInNetworkNamespace } from "../bench/support/agent.ts";
import { numberFlag } from "../bench/support/flags.ts";
import { goTo, startDashboardCommand, startShop, openBrowserPage } from "#test/e2e/dashboard/sample.ts";
import { busyboxImage } from "#test/e2e/images.ts";
import { launchBrowser } from "#test/support/browser.ts";
import { ensureTool } from "./tools.ts";

const [chromium, kubectl] = await Promise.all([ensureTool("chromium"), ensureTool("kubectl"), ensureTool("busybox")]);
process.env.KUBUN_KUBECTL = kubectl;
await reexecInNetworkNamespace();

/** For each screenshot, the URL path and a selector for the element that loads last. */
const pictures = {
  overview: ["", "canvas"],
  workload: ["objects/deployments.apps/shop/web?namespace=shop", "canvas"],
  application: ["applications/blog/compose/blog", "canvas"],
  network: ["network?namespace=shop", "table"],
} as const;

const blog = `services:
  web:
    image: ${busyboxImage}
    command: httpd -f -p 80
    deploy: { replicas: 2 }
    x-kubun: { host: blog.example.com, port: 80 }
  worker: { image: "${busyboxImage}", command: sleep 86400 }
  db: { image: "${busyboxImage}", command: sleep 86400, volumes: ["data:/data"] }
volumes: { data: }
`;

await using cluster = await startShop();
// In this repository, the release would show kubun's own commit.
await cluster.cli(["compose", "--project-directory", "/", "-f", "-", "-p", "blog", "up", "-d"], { stdin: blog });
await cluster.must(["-n", "shop", "rollout", "restart", "deploy/web"]);
await Bun.sleep(numberFlag("--minutes", 10) * 60_000);
await using browser = await launchBrowser(chromium);
await using command = await startDashboardCommand(cluster.kubeconfig);
const { page } = await openBrowserPage(browser, command.link, { viewport: { width: 1200, height: 860 } });
for (const [name, [path, last]] of Object.entries(pictures)) {
  await goTo(page, path);
  await page.locator(last).first().waitFor();
  await page.waitForFunction(`!document.querySelector("[aria-busy=true], .loading")`);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    // Wait for the charts to be redrawn in the theme's colors.
    await page.evaluate("new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))");
    await page.screenshot({
      animations: "disabled",
      path: `docs/pictures/dashboard/${name}${colorScheme === "dark" ? "-dark" : ""}.png`,
    });
  }
}
