/** The dashboard of three real servers, whose links are cut. */
import { describe, expect } from "bun:test";
import { cachedTool } from "#scripts/tools.ts";
import { testWithSites } from "../../hosts/sites.ts";
import { launchBrowser } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { skipReason } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";
import { goTo, inspect, openBrowserPage } from "./sample.ts";

const labels = { app: "ticker" };
const container = {
  name: "app",
  image: busyboxImage,
  command: ["sh", "-c", "while echo tick-$NODE; do sleep 1; done"],
  env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
};
const ticker = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name: "ticker" },
  spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers: [container] } } },
};

describe.skipIf(cannotRun(skipReason, noTool("chromium")))("with three servers", () => {
  testWithSites("a dead node, a lost quorum and a lost server are shown", async (sites) => {
    const hosts = [0, 1, 2].map(() => sites.host(sites.internet.machine()));
    await sites.first.node.start();
    for (const host of hosts.slice(1)) await sites.join(host, sites.first.address);
    await importBusybox(sites.first.node);
    await sites.apply(ticker);
    await sites.kubectl("rollout", "status", "daemonset/ticker");
    const voters = async () =>
      (await sites.kubectl("get", "--raw", "/kubun/v1/members")).match(/"role": ?"(voter|leader)"/g);
    await eventually("three voters", async () => (await voters())?.length === 3, 120_000);
    await sites.kubectl(
      "create",
      "clusterrolebinding",
      "browser",
      "--clusterrole=cluster-admin",
      "--serviceaccount=default:default",
    );

    await using browser = await launchBrowser(cachedTool("chromium")!, ["--no-proxy-server"]);
    const { page, faults } = await openBrowserPage(
      browser,
      `https://${sites.first.address}:6443/ui/objects/daemonsets.apps/default/ticker?tab=logs`,
    );
    const sees = (text: string) => page.getByText(text).first().waitFor();
    await page.getByLabel("Or paste a token").fill(await sites.kubectl("create", "token", "default"));
    await page.getByRole("button", { name: "Sign in" }).click();
    await sees("tick-m3");

    hosts[2]!.machine.setConnected(false);
    await sees("these nodes are not responding: m3");
    await page.reload();
    await Promise.all(["tick-m1", "tick-m2", "these nodes are not responding: m3"].map(sees));
    await inspect(page, "logs-dead-node", 700);
    await goTo(page, "");
    await sees("2 of 3 ready");

    hosts[1]!.machine.setConnected(false);
    await sees("This server has no quorum");
    await page.reload();
    await Promise.all(["This server has no quorum", "cannot find a store leader", "? of 3 ready"].map(sees));
    await inspect(page, "no-quorum", 700);

    sites.first.machine.setConnected(false);
    await sees("The server is not responding. This page");
    for (const { machine } of hosts) machine.setConnected(true);
    await page.locator(".tile", { hasText: "Nodes" }).getByText("3 of 3 ready").waitFor({ timeout: 90_000 });
    expect(faults).toEqual([]);
  });
});
