/** The dashboard of two real nodes that keep each other's data. */
import { expect, test } from "bun:test";
import { translations } from "#cmd/dashboard/translations.ts";
import { loadTexts } from "#dashboard/languages/index.ts";
import { cachedTool } from "#scripts/tools.ts";
import { launchBrowser } from "../../support/browser.ts";
import { cannotRun, noBtrfs, noTool } from "../../support/skip.ts";
import { skipReason, waitMs } from "../power/machines.ts";
import { ReplicatedMachines } from "../power/replicated-machines.ts";
import { goTo, inspect, openBrowserPage } from "./sample.ts";

test.skipIf(cannotRun(skipReason, noBtrfs, noTool("chromium")))(
  "a replicated volume shows its standby's age, and the form backs up to the other nodes",
  async () => {
    await using machines = new ReplicatedMachines();
    await machines.startDatabase({ data: "replicated", log: "quick" });
    await machines.untilReplication({ phase: "Current" });
    const binding = "create clusterrolebinding browser --clusterrole=cluster-admin --serviceaccount=default:default";
    await machines.cli(...binding.split(" "));
    const token = (await machines.cli("create", "token", "default")).trim();
    await using browser = await launchBrowser(cachedTool("chromium")!, ["--no-proxy-server"]);
    const address = `https://${machines.m1.machine.address}:6443/ui/volumes`;

    async function openVolumes(locale: "en" | "ko", colorScheme: "light" | "dark") {
      const t = await loadTexts(translations, locale);
      const { page, faults } = await openBrowserPage(browser, address, { locale, colorScheme });
      await page.locator("input[type=password]").fill(token);
      await page.keyboard.press("Enter");
      const age = new RegExp(`m[12], ${t.standbyLag(0).replace("0", "\\d+")}`);
      await page.getByRole("table", { name: t.localVolumes }).getByText(age).nth(1).waitFor();
      await inspect(page, `${locale}-standbys`, 700);
      return { t, page, faults };
    }
    await (await openVolumes("en", "light")).page.close();
    const { t, page, faults } = await openVolumes("ko", "dark");

    await goTo(page, "backups/setup");
    expect(await page.getByLabel(t.backupTarget, { exact: true }).inputValue()).toBe("nodes");
    await page.getByRole("button", { name: t.backUpNow }).click();
    await page.getByLabel(t.backupPasswordKept).check();
    await inspect(page, "ko-backup-password", 700);
    await page.getByRole("dialog").getByRole("button", { name: t.backUpNow }).click();
    await page.getByText(t.backupOutcomes.Completed).waitFor({ timeout: waitMs });
    expect(await machines.json("get", "backups")).toMatchObject({
      items: [{ spec: { target: { location: "nodes" } }, status: { phase: "Completed" } }],
    });
    expect(faults).toEqual([]);
  },
);
