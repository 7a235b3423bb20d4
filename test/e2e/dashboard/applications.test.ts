/**
 * Tests the application pages in Chromium, on a simulated cluster with one server and two workers. Set
 * KUBUN_SCREENSHOTS to a directory to save screenshots.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { applicationManifestsOf } from "#api/application/index.ts";
import { translations } from "#cmd/dashboard/translations.ts";
import { type Cluster, type Image, type KubeObject, resources, startCluster } from "#cmd/library/node.ts";
import { loadTexts, type Texts } from "#dashboard/languages/index.ts";
import { cachedTool } from "#scripts/tools.ts";
import { type Browser, launchBrowser, type Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { desktop, goTo, inspect, openBrowserPage, type OpenedPage } from "./sample.ts";
import { serveDashboard } from "./simulated.ts";

const composeFile = (name: string) => `name: ${name}
services:
  web:
    image: web:1
    restart: always
    depends_on: [db]
    x-kubun: { host: ${name}.example.com, port: 80 }
  worker:
    image: worker:1
    restart: always
    x-kubun: { node: node-2 }
  db:
    image: db:1
    restart: always
    environment: { DB_PASSWORD: $PASSWORD }
    volumes: [data:/var/lib/db]
volumes: { data: }
`;

/** `web` waits for `migrate`, which runs until the test lets it exit. */
const slowFile = (name: string) => `name: ${name}
services:
  migrate: { image: "gated:1", environment: { TOKEN: $TOKEN } }
  web:
    image: web:1
    restart: always
    environment: { MODE: "\${MODE:-plain}" }
    depends_on: { migrate: { condition: service_completed_successfully } }
  report: { image: "gated:1", x-kubun: { schedule: "@yearly" } }
`;

const deployed = (name: string) =>
  applicationManifestsOf({
    name,
    image: "web:1",
    args: [],
    port: 80,
    hosts: [`${name}.localhost`],
    env: new Map(),
    volumes: [],
    replicas: 2,
    memory: undefined,
  });

const release = JSON.stringify({ chart: { metadata: { name: "wiki", version: "1.2.0", appVersion: "7.1" } } });
const helmRelease = `
apiVersion: v1
kind: Secret
metadata: { name: sh.helm.release.v1.wiki.v3, labels: { owner: helm, name: wiki, version: "3", status: deployed } }
type: helm.sh/release.v1
stringData: { release: ${Bun.gzipSync(release).toBase64()} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: wiki, annotations: { meta.helm.sh/release-name: wiki } }
spec:
  selector: { matchLabels: { app: wiki } }
  template:
    metadata: { labels: { app: wiki } }
    spec:
      nodeSelector: { kubernetes.io/hostname: node-3 }
      containers: [{ name: wiki, image: "web:1", volumeMounts: [{ name: pages, mountPath: /pages }] }]
  volumeClaimTemplates:
    - { metadata: { name: pages }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: viewer }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: viewer }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: viewer, namespace: default }]
`;

describe.skipIf(cannotRun(noTool("chromium")))("the application pages", () => {
  let cluster: Cluster;
  let server: Awaited<ReturnType<typeof serveDashboard>>;
  let browser: Browser;
  let gate = Promise.withResolvers<void>();

  beforeAll(async () => {
    const image =
      (name: string): Image =>
      ({ log, serve, use }) => {
        log(`${name} is listening`);
        use({ cpus: 0.005, memoryBytes: 40e6 });
        serve(80, () => new Response(name));
      };
    const images = { web: image("web"), worker: image("worker"), db: image("db"), gated: () => gate.promise };
    cluster = await startCluster({ nodes: 3, images });
    await cluster.apply(helmRelease);
    server = await serveDashboard(cluster);
    browser = await launchBrowser(cachedTool("chromium")!);
  });

  afterAll(async () => {
    gate.resolve();
    await browser?.close();
    await server?.[Symbol.asyncDispose]();
    await cluster?.stop();
  });

  const deployment = (namespace: string, name: string) =>
    cluster.client.get(resources.deployments, { namespace, name });
  const imageOf = async (namespace: string, name: string) =>
    (await deployment(namespace, name)).spec.template.spec.containers[0]!.image!.split("@")[0];

  describe.each([
    ["en", "light"],
    ["ko", "dark"],
  ] as const)("in %s", (locale, colorScheme) => {
    const project = `blog-${locale}`;
    let t: Texts;
    let own: OpenedPage;
    let page: Page;

    beforeAll(async () => {
      t = await loadTexts(translations, locale);
      own = await openBrowserPage(browser, `${server.url}compose`, { locale, colorScheme });
      page = own.page;
    });

    afterAll(async () => {
      await page.close();
      expect(own.faults).toEqual([]);
    });

    const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
    const press = (name: string) => page.getByRole("main").getByRole("button", { name, exact: true }).click();
    const follow = (name: string) => page.getByRole("main").getByRole("link", { name, exact: true }).first().click();
    const confirm = (name: string) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
    const row = (name: string) => page.getByRole("listitem", { name, exact: true });
    const file = () => page.getByRole("textbox", { name: t.composeFile, exact: true });

    test("a pasted file runs, and its page shows addresses, services, volumes, objects and logs", async () => {
      await page.setViewportSize({ width: 360, height: 500 });
      await file().fill(composeFile(project).replace("data:/var", "/run/docker.sock:/var"));
      await page.getByLabel(t.variables).fill("PASSWORD=correct-horse");
      await press(t.deploy);
      const error = page.getByRole("alert").filter({ hasText: /compose.yaml:\d+/ });
      await eventually("the error is in view", async () => ((await error.boundingBox())?.y ?? -1) > 0);
      await page.setViewportSize(desktop);

      await file().fill(composeFile(project));
      await press(t.deploy);
      await follow(t.composeOpen);
      await page.getByRole("link", { name: `${project}.example.com` }).waitFor();
      await row("worker").getByText(t.nodeFailures.pinned()).waitFor();
      await row("worker")
        .getByText(/compose.yaml:\d+/)
        .waitFor();
      await row("db").getByText(t.nodeFailures.localVolume()).waitFor();
      await row(`${t.volumes}: data`).getByText(t.lastBackups.none, { exact: true }).waitFor();
      await page
        .locator(".tree > li", { hasText: /^Ingress.*Service.*Deploymentweb.*ReplicaSet.*Podweb-.*Running/ })
        .waitFor();
      await inspect(page, `${locale}-compose`);
      expect(await page.getByRole("main").innerText()).not.toContain("--vip");
      await row("db").getByRole("link", { name: t.tabs.terminal }).waitFor();
      await follow(t.tabs.logs);
      await sees("web is listening");
      await sees("db is listening");
    });

    test("a project is scaled, stopped, started and restarted", async () => {
      await follow(t.tabs.summary);
      await press(`${t.scale}: web`);
      await page.getByLabel(t.replicas).fill("2");
      await confirm(t.scale);
      await sees(t.operationDone.scale("web"));
      await row("web").getByText("2 / 2").waitFor();
      await press(`${t.scale}: db`);
      await page.getByLabel(t.replicas).fill("2");
      await confirm(t.scale);
      await page.getByLabel(t.risks.writer("the volume data", ["db"])).waitFor();
      await inspect(page, `${locale}-scale`);
      await page.keyboard.press("Escape");
      await press(t.stop);
      await confirm(t.stop);
      await sees(t.operationDone.stop(project));
      expect((await cluster.client.list(resources.pods, { namespace: project })).items).toEqual([]);
      await press(t.start);
      await sees(t.operationDone.start(project));
      await row("web").getByText("2 / 2").waitFor();
      await press(`${t.restart}: worker`);
      await confirm(t.restart);
      await sees(t.operationDone.restart("worker"));
    });

    test("an edit is applied only after its diff, and can be rolled back", async () => {
      await follow(t.composeFile);
      expect(await file().inputValue()).toBe(composeFile(project));
      await file().fill(
        composeFile(project)
          .replace("web:1", "web:2")
          .replace(/ {2}worker:\n( {4}.*\n)+/, ""),
      );
      await page.getByLabel(t.variables).fill("PASSWORD=battery-staple");
      await press(t.review);
      await page.locator(".cm-deletedChunk", { hasText: "web:1" }).waitFor();
      await inspect(page, `${locale}-diff`);
      expect(await imageOf(project, "web")).toBe("web:1");
      await page.getByLabel(t.composeRemoveOrphans("worker")).check();
      await press(t.apply);
      await page.getByRole("button", { name: t.composePrevious, disabled: false }).waitFor();
      await sees(t.composeRuns(project));
      expect(await imageOf(project, "web")).toBe("web:2");

      await follow(t.tabs.summary);
      await row("worker").waitFor({ state: "detached" });
    });

    test("a release shows its changes, and is restored only after its risks are confirmed", async () => {
      await goTo(page, `applications/${project}/compose/${project}`);
      await follow(t.releases);
      await row(t.release(3))
        .getByText(/web:1.* → web:2/)
        .waitFor();
      await row(t.release(3)).getByText(`env.DB_PASSWORD: ${t.changeActions.update}`).waitFor();
      await press(`${t.rollBack} #1`);
      await sees(t.rollbackLimits(""));
      await inspect(page, `${locale}-rollback`);
      await confirm(t.rollBack);
      await page.getByLabel(t.risks.secret("db", ["DB_PASSWORD"])).check();
      await confirm(t.rollBack);
      await sees(t.operationDone.rollback(project));
      await row(t.release(4)).getByText(t.current, { exact: true }).waitFor();
      expect(await imageOf(project, "worker")).toStartWith("worker:1");
      await inspect(page, `${locale}-releases`);
      await follow(t.composeFile);
      await sees(t.composeDrifted);
      await press(t.composePrevious);
      expect(await file().inputValue()).toBe(composeFile(project));
      await inspect(page, `${locale}-file`);
    });

    test("a stored variable is added and removed, and its value is not shown", async () => {
      await goTo(page, `applications/${project}/compose/${project}`);
      await press(t.addVariable);
      await page.getByRole("dialog").getByLabel(t.name).fill("API_KEY");
      await page.getByRole("dialog").getByLabel(t.variableValue).fill("sesame");
      await confirm(t.storeVariable);
      await row("API_KEY").waitFor();
      await inspect(page, `${locale}-variables`);
      const read = () => cluster.client.get(resources.secrets, { namespace: project, name: `compose-${project}.env` });
      expect((await read()).data).toEqual({ API_KEY: btoa("sesame") });
      expect(await page.content()).not.toContain("sesame");
      await press(`${t.remove}: API_KEY`);
      await confirm(t.remove);
      await row("API_KEY").waitFor({ state: "detached" });
    });

    const slow = `slow-${locale}`;
    const slowPath = `applications/${slow}/compose/${slow}`;
    /** Returns the questions that the browser has asked during `act`, and declines them. */
    const questionsDuring = async (act: () => Promise<unknown>) => {
      const questions: string[] = [];
      const decline = (dialog: { type(): string; dismiss(): Promise<void> }) => {
        questions.push(dialog.type());
        return dialog.dismiss();
      };
      page.on("dialog", decline);
      await act().finally(() => page.off("dialog", decline));
      return questions;
    };
    const leave = () => page.getByRole("navigation").getByRole("link", { name: t.applications }).first().click();

    test("a filled form asks before it is left, and a submitted one survives a reload", async () => {
      gate = Promise.withResolvers();
      await goTo(page, "compose");
      await file().fill(slowFile(slow));
      await page.getByLabel(t.variables).fill("TOKEN=abc");
      expect(await questionsDuring(leave)).toEqual(["confirm"]);
      await press(t.deploy);
      await sees(t.releaseStarted(slow));
      await inspect(page, `${locale}-started`);
      expect(await questionsDuring(() => page.reload())).toEqual([]);
      await eventually("the migration", () => cluster.client.get(resources.jobs, { namespace: slow, name: "migrate" }));
      await goTo(page, `${slowPath}?tab=yaml`);
      expect(await file().inputValue()).toBe(slowFile(slow));
      expect(await page.getByLabel(t.variables).inputValue()).toBe("TOKEN=abc");
      expect(await page.getByText(t.composeDrifted).count()).toBe(0);
    });

    test("a release is canceled, and the next one reports its outcome on another page", async () => {
      await follow(t.releases);
      await press(t.cancelRelease);
      await inspect(page, `${locale}-cancel`);
      await confirm(t.cancelRelease);
      await row(t.release(1)).getByText(t.releaseStatuses.Canceled, { exact: true }).waitFor();
      await follow(t.composeFile);
      await press(t.review);
      await press(t.apply);
      await sees(t.releaseStarted(slow));
      expect(await questionsDuring(leave)).toEqual([]);
      gate.resolve();
      await sees(t.operationDone.deploy(slow));
      await goTo(page, `${slowPath}?tab=yaml`);
      await file().waitFor();
      expect(await page.getByText(t.composeDrifted).count()).toBe(0);
    });

    test("a double click on Run now starts one run, without a warning", async () => {
      gate = Promise.withResolvers();
      await goTo(page, slowPath);
      await sees(t.neverRan);
      await page.getByRole("button", { name: `${t.runNow}: report` }).dblclick();
      await row("report").getByRole("link", { name: t.lastRun }).waitFor();
      await press(`${t.runNow}: report`);
      await sees(t.jobRunning("report"));
      const read = () => cluster.client.get(resources.cronJobs, { namespace: slow, name: "report" });
      await eventually("the policy covers the run", async () => (await read()).status?.active?.length === 1);
      const { items } = await cluster.client.list(resources.jobs, { namespace: slow });
      expect(items.filter(({ metadata }) => metadata.name.startsWith("report"))).toHaveLength(1);
      const events = await cluster.client.list(resources.events, { namespace: slow });
      expect(events.items.map(({ reason }) => reason)).not.toContain("UnexpectedJob");
      gate.resolve();
    });

    test("pasting an existing project says so, and the review shows what the unchanged file changes", async () => {
      await goTo(page, slowPath);
      await press(`${t.stop}: report`);
      await confirm(t.stop);
      await sees(t.operationDone.stop("report"));
      await press(`${t.scale}: web`);
      await page.getByLabel(t.replicas).fill("3");
      await confirm(t.scale);
      await sees(t.operationDone.scale("web"));
      await press(t.addVariable);
      await page.getByRole("dialog").getByLabel(t.name).fill("MODE");
      await page.getByRole("dialog").getByLabel(t.variableValue).fill("fancy");
      await confirm(t.storeVariable);
      await row("MODE").waitFor();
      await goTo(page, "compose");
      await file().fill(slowFile(slow));
      await page.getByLabel(t.variables).fill("TOKEN=abc");
      await press(t.deploy);
      await sees(t.composeUpdates(slow, slow));
      await sees("replicas: 3 → 1");
      await sees(`env.MODE: ${t.changeActions.update}`);
      await sees(t.composeRestarts("web"));
      await sees(new RegExp(t.composeStarts(".*report")));
      await sees(t.composeOverrides("MODE"));
      await inspect(page, `${locale}-effect`);
    });

    const deployImage = async (fields: Record<string, string>) => {
      await goTo(page, "deploy");
      for (const [field, value] of Object.entries({ image: "web:1", port: "80", ...fields }))
        await page.locator(`main input[name=${field}]`).fill(value);
      await press(t.deploy);
    };

    test("the deploy form records a release, whose drift is shown and reverted", async () => {
      const name = { namespace: "default", name: `form-${locale}` };
      await deployImage(name);
      await sees(t.releaseStarted(name.name));
      await sees(t.operationDone.deploy(name.name));
      await follow(t.releases);
      await row(t.release(1)).getByText(t.releaseStatuses.Succeeded).waitFor();
      await cluster.client.delete(resources.ingresses, name);
      await follow(t.tabs.summary);
      await sees(t.releaseDrift(1));
      await inspect(page, `${locale}-drift`);
      await press(t.revertDrift);
      await confirm(t.rollBack);
      await sees(t.operationDone.rollback(name.name));
      await cluster.client.get(resources.ingresses, name);
    });

    test.each(["default", "kube-public"])(
      "a host of another application is not an address in %s",
      async (namespace) => {
        const host = `taken-${locale}.localhost`;
        await cluster.apply(deployed(`taken-${locale}`));
        await cluster.clock.advance("2s");
        await deployImage({ namespace, name: `thief-${locale}`, host });
        await sees(t.addressTaken(host));
        expect(await page.getByRole("link", { name: host }).count()).toBe(0);
        await inspect(page, `${locale}-taken`);
      },
    );

    test("a restart whose pods never become ready is reported as a failure", async () => {
      const name = `stuck-${locale}`;
      await cluster.apply(deployed(name));
      const spec = { progressDeadlineSeconds: 5, template: { spec: { nodeSelector: { disk: "none" } } } };
      await cluster.client.patch(resources.deployments, { namespace: "default", name }, { spec }, { type: "merge" });
      await goTo(page, `applications/default/deploy/${name}`);
      await press(t.restart);
      await confirm(t.restart);
      await sees(t.operationFailed(name, t.rolloutStalled));
      await inspect(page, `${locale}-stalled`);
      expect(await page.getByText(t.operationDone.restart(name)).count()).toBe(0);
      await cluster.client.delete(resources.deployments, { namespace: "default", name });
    });

    test("an application from agent deploy is listed, restarts with its replicas, and hides credentials", async () => {
      const name = `shop-${locale}`;
      await cluster.apply(deployed(name));
      const env = Object.entries({ API_TOKEN: "hunter2", LOG_LEVEL: "debug" }).map(([key, value]) => ({
        name: key,
        value,
      }));
      const patch = [{ op: "add", path: "/spec/template/spec/containers/0/env", value: env }];
      await cluster.client.patch(resources.deployments, { namespace: "default", name }, patch, { type: "json" });
      await goTo(page, "applications");
      await page.getByRole("link", { name: `${name}.localhost` }).waitFor();
      await inspect(page, `${locale}-list`);
      await follow(name);
      await press(t.stop);
      await confirm(t.stop);
      await sees(t.operationDone.stop(name));
      await press(t.start);
      await sees(t.operationDone.start(name));
      expect((await deployment("default", name)).status?.availableReplicas).toBe(2);
      await row(name).getByText("2 / 2").waitFor();
      await row(name).getByRole("link").first().click();
      await sees("LOG_LEVEL=debug");
      expect(await page.getByRole("main").innerText()).not.toContain("hunter2");
      await press(t.show);
      await sees("API_TOKEN=hunter2");

      await goTo(page, `objects/deployments.apps/${project}/db`);
      await sees("DB_PASSWORD=••••••");
      await sees("/var/lib/db");
      await inspect(page, `${locale}-workload`);
    });

    test("a Helm release is read-only", async () => {
      await goTo(page, "applications/default/helm/wiki");
      await sees("wiki 1.2.0");
      await row(`${t.volumes}: pages-wiki-0`).waitFor();
      expect(await page.getByRole("main").getByRole("button").count()).toBe(0);
      await inspect(page, `${locale}-helm`);
    });

    test("removing a project deletes its stored file and variables, and keeps its volume", async () => {
      await goTo(page, `applications/${project}/compose/${project}`);
      await press(t.remove);
      await confirm(t.remove);
      await sees(t.removed(project));
      const countOf = async (kind: "secrets" | "persistentVolumeClaims") =>
        (await cluster.client.list<KubeObject>(resources[kind], { namespace: project })).items.length;
      expect([await countOf("secrets"), await countOf("persistentVolumeClaims")]).toEqual([0, 1]);
    });
  });

  test("a tenant sees forbidden data as unknown, and cannot make changes", async () => {
    const path = "/api/v1/namespaces/default/serviceaccounts/viewer/token";
    const response = await cluster.fetch(path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: '{"spec":{}}',
    });
    const { status } = (await response.json()) as { status: { token: string } };
    const { page, faults } = await openBrowserPage(browser, `${server.url}members`);
    await page.getByRole("heading", { name: "Raft members" }).waitFor();
    await page.evaluate(`localStorage.setItem("kubun.token", "${status.token}")`);
    await page.goto(`${server.url}applications/default/helm/wiki`);
    await page.getByRole("listitem", { name: "Volumes: pages-wiki-0" }).getByText("Unknown").waitFor();
    expect(await page.locator(".facts", { hasText: "Chart" }).textContent()).toBe("ChartUnknownRevisionUnknown");
    await goTo(page, "applications/default/deploy/form-en?tab=history");
    await page.getByRole("listitem", { name: "Release 2" }).getByText("Rollback to 1").waitFor();
    expect(await page.getByRole("button", { name: "Roll back" }).count()).toBe(0);
    await cluster.apply(deployed("cart"));
    await goTo(page, "applications/default/deploy/cart");
    await page.getByRole("link", { name: "Logs: cart" }).waitFor();
    expect(await page.getByRole("button", { name: "Stop" }).count()).toBe(0);
    await goTo(page, "applications");
    await page.getByText(/^Not shown, because you do not have permission/).waitFor();
    expect(await page.getByText("No application is running").count()).toBe(0);
    await page.close();
    expect(faults).toEqual([]);
  });

  test("a service on a dead node is unhealthy, and the overview shows one card for the node", async () => {
    const { page, faults } = await openBrowserPage(browser, `${server.url}applications/default/helm/wiki`);
    const state = page.locator(".page-title .status");
    await state.getByText("Ready").waitFor();
    cluster.node("node-3").kill();
    await cluster.clock.advance("2m");
    await state.getByText("Node not responding").waitFor();
    await inspect(page, "dead-node");
    await goTo(page, "");
    await page.getByRole("list", { name: "Consequences" }).waitFor();
    await inspect(page, "dead-node-overview");
    expect(
      await page
        .getByRole("list", { name: "Problems" })
        .locator("> li", { hasText: /node-3|wiki/ })
        .count(),
    ).toBe(1);
    await page.close();
    expect(faults).toEqual([]);
  });
});
