/**
 * Tests the pages for incidents in Chromium, on a simulated cluster: the timeline, the Monitoring tab, alerts and the
 * restore of a volume. Set KUBUN_SCREENSHOTS to a directory to save screenshots.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { applicationManifestsOf } from "#api/application/index.ts";
import { translations } from "#cmd/dashboard/translations.ts";
import { type Cluster, resources, startCluster } from "#cmd/library/node.ts";
import { loadTexts, type Texts } from "#dashboard/languages/index.ts";
import { alertReceivers } from "#features/alerts/api/index.ts";
import { cachedTool } from "#scripts/tools.ts";
import { type Browser, launchBrowser, type Page } from "../../support/browser.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { recordedNight } from "./night.ts";
import { goTo, inspect, openBrowserPage, type OpenedPage } from "./sample.ts";
import { serveDashboard } from "./simulated.ts";

const database = `
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      nodeSelector: { kubernetes.io/hostname: node-2 }
      containers: [{ name: db, image: web, volumeMounts: [{ name: data, mountPath: /data }] }]
  volumeClaimTemplates:
    - { metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
`;

describe.skipIf(cannotRun(noTool("chromium")))("the pages for incidents", () => {
  let cluster: Cluster;
  let server: Awaited<ReturnType<typeof serveDashboard>>;
  let browser: Browser;

  beforeAll(async () => {
    cluster = await startCluster({ nodes: 2, images: { web: ({ serve }) => void serve(80, () => new Response()) } });
    const settings = { args: [], env: new Map(), volumes: [], replicas: 1, memory: undefined };
    await cluster.apply(
      applicationManifestsOf({ ...settings, name: "shop", image: "web", port: 80, hosts: ["shop.localhost"] }),
    );
    await cluster.apply(database);
    await cluster.clock.advance("30s");
    cluster.node("node-2").kill();
    await cluster.clock.advance("2m");
    server = await serveDashboard(cluster);
    browser = await launchBrowser(cachedTool("chromium")!);
  });

  afterAll(async () => {
    await browser?.close();
    await server?.[Symbol.asyncDispose]();
    await cluster?.stop();
  });

  describe.each([
    ["en", "light"],
    ["ko", "dark"],
  ] as const)("in %s", (locale, colorScheme) => {
    const tab = "applications/default/deploy/shop?tab=monitoring";
    let t: Texts;
    let own: OpenedPage;
    let page: Page;

    beforeAll(async () => {
      t = await loadTexts(translations, locale);
      own = await openBrowserPage(browser, server.url + tab, { locale, colorScheme });
      page = own.page;
    });

    afterAll(async () => {
      await page.close();
      expect(own.faults).toEqual([]);
    });

    const sees = (text: string) => page.getByText(text).first().waitFor();
    const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
    const followEntry = (hasText: string) => page.locator(".timeline > li", { hasText }).getByRole("link").click();
    const selectedHours = () => {
      const [since, until] = new URL(page.url()).searchParams.get("range")!.split("/").map(Date.parse);
      return Math.round((until! - since!) / 3_600_000);
    };

    test("a cluster without a history says so, without an error", async () => {
      await sees(t.historyNotKept);
      expect(await page.getByRole("alert").count()).toBe(0);
    });

    test("the overview leads to a past problem's charts, release, logs and expired Events", async () => {
      const nowMs = cluster.clock.now().getTime();
      const answer = recordedNight(nowMs);
      await page.route(/monitoring\/.*(timeline|metrics|logs)\?/, (route) =>
        route.fulfill({ body: answer(new URL(route.request().url())) }),
      );
      const items = ["shop", "other"].map((name) => ({
        metadata: { uid: name },
        involvedObject: { kind: "Pod", name: `${name}-5d8f7c9b6-dhz7d` },
        type: "Warning",
        reason: "BackOff",
        message: `Back-off restarting ${name}`,
        lastTimestamp: new Date(nowMs - 355 * 60_000),
      }));
      await page.route(/events\?at=/, (route) => route.fulfill({ json: { items } }));
      await goTo(page, "");
      await sees("128Mi");
      await sees(t.recentWarnings);
      expect(await page.getByText("FailedMount").count()).toBe(0);
      await inspect(page, `${locale}-overview`);
      await page.getByRole("link", { name: t.openTimeline }).click();
      await sees(t.release(7));
      await inspect(page, `${locale}-timeline`, 900);
      await followEntry("128Mi");
      expect(page.url()).toContain(tab);
      await page.reload();
      for (const text of [
        t.errorRate,
        t.release(7),
        "the whole catalog",
        t.containerExited(137, "OOMKilled"),
        t.stoppedWithoutStatus,
        t.memorySampling,
        t.markLegend.bad,
        "3×",
        "disk budget",
        "node-3",
        "restarting shop",
      ])
        await sees(text);
      expect(await page.getByRole("main").innerText()).not.toMatch(/restarting other|GET/);
      const headings = await page.getByRole("main").getByRole("heading", { level: 2 }).allInnerTexts();
      expect(headings.slice(0, 2)).toEqual([t.selectedEntry, t.tabs.logs]);
      expect(await page.getByRole("list", { name: t.selectedEntry }).innerText()).toContain("128Mi");
      await inspect(page, `${locale}-incident`, 2600);
    });

    test("a busy service's logs open at the selected entry, even if that is beyond their first page", async () => {
      await goTo(page, tab);
      await followEntry("Panic");
      await page.getByRole("list", { name: t.selectedEntry }).waitFor();
      await sees("/items/1099 ");
      expect(await page.evaluate<number>(`document.querySelector("main").scrollTop`)).toBe(0);
    });

    test("a deleted CronJob still has its logs, and those of its first crash", async () => {
      await goTo(page, "timeline");
      await followEntry("CronJob");
      await sees("retrying");
      await press(t.firstCrash);
      await page.getByRole("log").filter({ hasText: "no such table", hasNotText: "retrying" }).waitFor();
    });

    test("logs are read from either end, page by page, and searched for literal text", async () => {
      await goTo(page, tab);
      await sees("/items/1099 ");
      await press(t.earlierLines);
      await sees("/items/99 ");
      await press(t.firstLines);
      await press(t.laterLines);
      await sees("/items/1099 ");
      await page.getByLabel(t.searchLogs).fill("(2 gb");
      await sees("the whole catalog");
      expect(await page.getByRole("log").innerText()).not.toContain("GET");
    });

    test("a range is selected with a mouse, a finger or the keyboard", async () => {
      await goTo(page, "objects/nodes/node-2?tab=monitoring");
      const middleHalf = async () => {
        await page.locator(".u-over").first().hover();
        const { x, y, width } = (await page.locator(".u-over").first().boundingBox())!;
        return [0.25, 0.75].map((share) => ({ x: x + share * width, y: y + 20 }));
      };
      for (const [index, { x, y }] of (await middleHalf()).entries()) {
        await page.mouse.move(x, y);
        await page.mouse[index === 0 ? "down" : "up"]();
      }
      await sees(t.zoomOut);
      expect(selectedHours()).toBe(12);

      await page.getByLabel(t.timeRange).selectOption("168");
      await inspect(page, `${locale}-node-week`, 900);
      const [from, to] = await middleHalf();
      const session = await page.context().newCDPSession(page);
      await session.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: [from!] });
      await session.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: [to!] });
      await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
      await sees(t.zoomOut);
      expect(selectedHours()).toBeWithin(83, 86);

      await press(t.customRange);
      await page.getByLabel(t.rangeEnds.sinceMs, { exact: true }).fill("2026-01-01T02:00");
      await page.getByLabel(t.rangeEnds.untilMs, { exact: true }).fill("2026-01-01T04:00");
      await press(t.show);
      expect(selectedHours()).toBe(2);
    });

    test("the Alerts page adds and deletes receivers, and lists current and past alerts", async () => {
      await goTo(page, "alerts");
      await page.getByRole("list", { name: t.pastAlerts }).getByText("shop is down").waitFor();
      for (const [format, url] of Object.entries({ heartbeat: "https://hc-ping.com/1", ntfy: "https://ntfy.sh/a" })) {
        const name = `${format}-${locale}`;
        await press(t.addReceiver);
        await page.getByLabel(t.name, { exact: true }).fill(name);
        await page.getByLabel("URL", { exact: true }).fill(url);
        if (format === "heartbeat") await inspect(page, `${locale}-add-receiver`, 800);
        await press(t.create);
        await page.getByRole("dialog").waitFor({ state: "detached" });
        const { spec } = await cluster.client.get(alertReceivers, { name });
        const secret = await cluster.client.get(resources.secrets, { namespace: "kube-system", name: spec.secretName });
        expect([spec.format, secret]).toMatchObject([
          format,
          { data: { url: btoa(url) }, metadata: { ownerReferences: [{ name }] } },
        ]);
      }
      const name = `ntfy-${locale}`;
      const alert = {
        id: "1",
        code: "NodeNotReady",
        severity: "critical",
        kind: "Node",
        name: "node-2",
        summary: "The node stopped reporting.",
        startTime: cluster.clock.now().toISOString(),
      };
      await cluster.client.patch(
        alertReceivers,
        { name },
        { status: { alerts: [alert] } },
        { type: "merge", subresource: "status" },
      );
      await sees(alert.summary);
      await inspect(page, `${locale}-alerts`, 900);
      await page.getByRole("listitem", { name }).getByRole("button", { name: t.delete }).click();
      await press(t.delete);
      await page.getByRole("listitem", { name }).waitFor({ state: "detached" });
    });

    test("a dead node's volume is restored only after the user confirms that the node is off", async () => {
      const claim = await cluster.client.get(resources.persistentVolumeClaims, {
        namespace: "default",
        name: "data-db-0",
      });
      const source = claim.spec.volumeName;
      const saved = {
        name: source,
        claim: "default/data-db-0",
        node: "node-2",
        copies: [{ location: "node:node-1", snapshotId: "1" }],
      };
      const backup = {
        metadata: { name: "nightly" },
        spec: { target: { location: "nodes" } },
        status: { phase: "Completed", startTime: cluster.clock.now(), volumes: [saved] },
      };
      await page.route(/v1alpha1\/backups/, async (route) =>
        route.fulfill({ json: { ...(await (await route.fetch()).json()), items: [backup] } }),
      );
      const requested: unknown[] = [];
      await page.route(/restores$/, async (route) => {
        requested.push(route.request().postDataJSON().spec);
        await route.fulfill({ response: await route.fetch({ url: `${route.request().url()}?dryRun=All` }) });
      });
      await page.goto(server.url);
      await page.getByRole("link", { name: t.restoreFromBackup }).click();
      await press(t.restore);
      await page.getByLabel(t.restoreNodeIsOff("node-2")).check();
      await inspect(page, `${locale}-restore`, 700);
      await press(t.restore);
      await sees(t.restoreOutcomes.Restoring);
      expect(requested).toEqual([
        { backupName: "nightly", volumes: [{ source, volumeName: source, claimUid: claim.metadata.uid }] },
      ]);
    });
  });
});
