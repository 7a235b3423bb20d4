/** A simulated cluster with one object of each kind that has a page of its own, and a browser on its dashboard. */
import { afterAll, afterEach, beforeAll, expect } from "bun:test";
import type { BrowserContextOptions } from "playwright-core";
import { type Cluster, type Image, startCluster } from "#cmd/library/node.ts";
import { cachedCondaBinary, cachedTool } from "#scripts/tools.ts";
import { type Browser, launchBrowser, launchFirefox, type Page } from "../../support/browser.ts";
import { noCondaPackage, noTool } from "../../support/skip.ts";
import { openBrowserPage, type OpenedPage } from "./sample.ts";
import { serveDashboard } from "./simulated.ts";

const browsers = {
  chromium: () => launchBrowser(cachedTool("chromium")!),
  firefox: () => launchFirefox(cachedCondaBinary("firefox")!, cachedTool("gtk")!),
};

export const missingToolsOf = (name: keyof typeof browsers) =>
  name === "firefox" ? [noCondaPackage(name), noTool("gtk")] : [noTool(name)];

export const deploymentOf = (name: string, replicas = 1) => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name}, labels: { app: ${name} } }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      topologySpreadConstraints:
        - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: { matchLabels: { app: ${name} } } }
      containers: [{ name: app, image: "web:1", env: [{ name: MODE, value: old }] }]
`;

const objects = `${deploymentOf("web", 3)}---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: key }, stringData: { key: value } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: report }
spec:
  schedule: "@yearly"
  jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: app, image: "task:1" }] } } } }
---
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: viewer } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: viewer }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: viewer, namespace: default }]
`;

const images: Record<string, Image> = {
  web({ log, serve, nodeName }) {
    log(`listening on ${nodeName}`);
    serve(80, () => new Response("web"));
  },
  task({ log, exit }) {
    log("the report is done");
    exit(0);
  },
};

/** Registers the hooks of a `describe` block. */
export function useSite(name: keyof typeof browsers) {
  let browser: Browser;
  let server: Awaited<ReturnType<typeof serveDashboard>>;
  const opened: OpenedPage[] = [];
  const site = {
    cluster: undefined as unknown as Cluster,
    intercept: undefined as Parameters<typeof serveDashboard>[1],
    /** Signs in as the administrator, or as the ServiceAccount `user`. */
    async open(path: string, { user, ...options }: BrowserContextOptions & { readonly user?: string } = {}) {
      const own = await openBrowserPage(browser, server.url + path, options);
      opened.push(own);
      if (user === undefined) return own.page;
      const request = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
      const issued = await site.cluster.fetch(`/api/v1/namespaces/default/serviceaccounts/${user}/token`, request);
      const { status } = (await issued.json()) as { status: { token: string } };
      await own.page.getByRole("main").waitFor();
      await own.page.evaluate(`localStorage.setItem("kubun.token", ${JSON.stringify(status.token)})`);
      await own.page.reload();
      return own.page;
    },
    /** Loads the scripts that the page would load on demand, so that a click waits for nothing but API requests. */
    async loadScripts(page: Page): Promise<void> {
      const urls = server.scripts.filter((url) => !url.includes("worker"));
      await page.evaluate(`Promise.all(${JSON.stringify(urls)}.map((url) => import(url))).then(() => undefined)`);
    },
  };
  beforeAll(async () => {
    site.cluster = await startCluster({ nodes: 3, servers: 3, images });
    await site.cluster.apply(objects);
    server = await serveDashboard(site.cluster, (request) => site.intercept?.(request));
    browser = await browsers[name]();
  });
  afterEach(async () => {
    site.intercept = undefined;
    // Firefox reports a WebSocket that does not open as an error of the page.
    const faults = opened.flatMap((each) => each.faults).filter((text) => !text.includes(" ws://127.0.0.1:"));
    for (const { page } of opened.splice(0)) await page.close();
    expect(faults).toEqual([]);
  });
  afterAll(async () => {
    await browser?.close();
    await server?.[Symbol.asyncDispose]();
    await site.cluster?.stop();
  });
  return site;
}
