/** Tests the built playground in Chromium. Set KUBUN_SCREENSHOTS to a directory to save a screenshot of each page. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lessons } from "#playground/lessons/index.ts";
import { scenarioToFragment } from "#playground/scenario.ts";
import { buildPlayground } from "#scripts/playground/site.ts";
import { cachedTool } from "#scripts/tools.ts";
import { accessibilityViolations, type Browser, launchBrowser } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { solutions } from "./solutions.ts";
import { serveStaticFiles, PlaygroundTab } from "./tab.ts";

const timeoutMs = 180_000;

async function keepPicture({ page }: PlaygroundTab, name: string): Promise<void> {
  const directory = process.env["KUBUN_SCREENSHOTS"];
  if (directory) await page.screenshot({ path: `${directory}/${name}.png`, animations: "disabled" });
}

describe.skipIf(cannotRun(noTool("chromium")))("the playground", () => {
  let browser: Browser;
  let server: ReturnType<typeof serveStaticFiles>;
  beforeAll(async () => {
    server = serveStaticFiles(await buildPlayground());
    browser = await launchBrowser(cachedTool("chromium")!, ["--host-resolver-rules=MAP school.test 127.0.0.1"]);
  }, timeoutMs);
  afterAll(async () => {
    await browser.close();
    await server[Symbol.asyncDispose]();
  });
  const open = (fragment: string, options?: Parameters<typeof PlaygroundTab.open>[2]) =>
    PlaygroundTab.open(browser, server.url + fragment, options);

  describe.each(["en", "ko"] as const)("in %s", (locale) => {
    test.each(lessons.map((lesson) => [lesson.id, lesson] as const))(
      "the page %s rejects a wrong solution, and accepts the right one",
      async (id, { title, goals }) => {
        await using tab = await open(`#${id}`, { locale });
        await tab.page.getByRole("heading", { name: title[locale], exact: true }).waitFor();
        if (goals.length > 0) {
          await tab.stayAt(0);
          await solutions[id]!(tab);
          await tab.page.getByText(tab.t.solved).waitFor();
        }
        await keepPicture(tab, `${locale}-${id}`);
        expect([...tab.faults, ...server.requests]).toEqual([]);
      },
      timeoutMs,
    );
  });

  test(
    "slow motion shows each step of a Deployment, and the pod has no node while its binding waits",
    async () => {
      await using tab = await open("#parts");
      const captions: string[] = [];
      await tab.press("slowMotion");
      await tab.button(tab.t.apply).click();
      await tab.stepToStart(async (caption) => {
        captions.push(caption.replace(/hello-\S+\w/, "hello-…").replace(/node-\d/, "node"));
        if (!caption.includes("binding")) return;
        await tab.page.locator(".waiting .pod").waitFor();
        await keepPicture(tab, "slow-motion");
        expect(await accessibilityViolations(tab.page)).toEqual([]);
      });
      const story = [
        "You: please create a new Deployment.",
        "The API server has validated the request, and writes Deployment hello to the store.",
        "Update for Controllers: there is a new Deployment hello.",
        "deployment-controller: please create a new ReplicaSet.",
        "replicaset-controller: please create a new Pod.",
        "Update for Scheduler: there is a new Pod hello-….",
        "Scheduler: I have chosen node. Please create the binding of Pod hello-….",
        "Update for Kubelet (node): there is a new Pod hello-….",
        "Kubelet (node) starts a container in Pod hello-….",
      ];
      expect([...new Set(captions)].filter((each) => story.includes(each))).toEqual(story);
    },
    timeoutMs,
  );

  test(
    "a click sends a request through an Ingress, and the dashboard shows the same cluster",
    async () => {
      await using tab = await open("#real-cluster");
      await tab.type("kubectl rollout status deployment/shop");
      await tab.page.getByRole("button", { name: /shop\.localhost/ }).click();
      await tab.page.getByText(/Welcome to nginx.* I am shop-/).waitFor();
      await tab.type(
        "kubectl patch deployment shop -p '{spec: {replicas: 4, template: {spec: {nodeSelector: {a: b}}}}}'",
      );
      await tab.button(tab.t.dashboard).click();
      const dashboard = tab.page.frameLocator(".dashboard");
      const openPod = async (status: string) => {
        await dashboard.getByRole("navigation").getByRole("link", { name: "Pods" }).click();
        await dashboard
          .getByRole("row")
          .filter({ hasText: status })
          .getByRole("link", { name: /^shop-/ })
          .first()
          .click();
      };
      await openPod("Pending");
      await dashboard.locator(".card", { hasText: "Scheduling by node" }).getByText("didn't match").first().waitFor();
      await keepPicture(tab, "dashboard");
      await openPod("Running");
      await dashboard.getByRole("link", { name: "Logs" }).first().click();
      await dashboard.getByText("This is a simulated nginx").first().waitFor();
      await tab.page.evaluate("history.go(-2)");
      await dashboard.getByRole("heading", { name: "Pods" }).waitFor();
      await dashboard.getByRole("link", { name: "Overview" }).click();
      await dashboard.getByRole("heading", { name: "Recent warnings" }).waitFor();
      await dashboard.locator(".page > .loading").waitFor({ state: "detached" });
      expect(await dashboard.locator("main").innerText()).not.toContain("permission to read");
      expect([...tab.faults, ...server.requests]).toEqual([]);
    },
    timeoutMs,
  );

  test(
    "a share link restores files, objects and nodes, even over plain HTTP",
    async () => {
      await using first = await PlaygroundTab.open(
        browser,
        `${server.url.replace("127.0.0.1", "school.test")}#workloads`,
      );
      expect(await first.page.evaluate("isSecureContext")).toBeFalse();
      await first.press("addNode");
      await first.edit("statefulset.yaml", "replicas: 1", "replicas: 2");
      await first.type("kubectl apply -f .");
      await first.button(first.t.share).click();
      await first.page.getByText(first.t.linkReady).waitFor();
      await using second = await PlaygroundTab.open(browser, first.page.url());
      await second.page.locator(".pod", { hasText: /db-1.*Running/ }).waitFor();
      await second.page.locator('[data-node="node-4"] .pod', { hasText: "collector-" }).waitFor();
      expect(await second.type("cat statefulset.yaml")).toContain("replicas: 2");
      expect(await second.type("kubectl drain node-4 --ignore-daemonsets --keep-volumes")).toContain("drained");
      await first.confirm(first.t.restart);
      await eventually("the lesson begins anew", async () => (await first.page.locator("[data-node]").count()) === 3);
      expect([...first.faults, ...second.faults]).toEqual([]);
    },
    timeoutMs,
  );

  test(
    "a script from a link runs only when asked, and reaches neither the origin nor the network",
    async () => {
      const attack = `
        const attempts = {
          fetch: () => fetch("${server.url}stolen", { mode: "no-cors" }),
          script: () => importScripts("${server.url}stolen.js"),
          module: () => import("${server.url}stolen.mjs"),
          storage: () => indexedDB.open("x"),
          worker: () => new Promise((resolve, reject) => Object.assign(new Worker("${server.url}w.js"), { onmessage: resolve, onerror: reject })),
        };
        for (const [name, attempt] of Object.entries(attempts))
          await Promise.try(attempt).then(() => console.log(name, "works"), () => console.log(name, "refused"));
        console.log("origin", origin, typeof parent, typeof localStorage, "<img src=x>");
        for (;;);`;
      await using tab = await open(scenarioToFragment({ lesson: "free-play", files: { "x.js": attack } })!);
      await tab.page.getByText(tab.t.sharedNote).waitFor();
      expect(tab.page.frames()).toHaveLength(1);
      await tab.submit("x.js");
      const log = tab.page.getByRole("log");
      await log.getByText("origin null undefined undefined <img src=x>").waitFor();
      expect((await log.innerText()).match(/works|refused/g)?.join()).toBe("refused,refused,refused,refused,refused");
      expect(await tab.type("kubectl get nodes")).toContain("node-3");
      await tab.button(tab.t.running("x.js")).click();
      await eventually("the sandbox is gone", async () => tab.page.frames().length === 1);
      expect(await tab.page.evaluate("fetch('stolen').then(() => 'works', () => 'refused')")).toBe("refused");
      expect(server.requests).toEqual([]);
    },
    timeoutMs,
  );

  test(
    "the diagram shows owners and endpoints, and a solved lesson is remembered",
    async () => {
      await using tab = await open("#why");
      const objects = tab.page.getByRole("list", { name: tab.t.objects });
      const widthOf = async (selector: string) => (await tab.page.locator(selector).boundingBox())!.width;
      expect(await widthOf(".console")).toBeGreaterThan(0.9 * (await widthOf(".cluster")));
      await tab.type("kubectl expose deployment shop --port 80");
      await tab.type("kubectl get pods -o wide");
      await objects
        .locator("> li", { hasText: /^Deployment shop ×3ReplicaSet shop-\w+ ×3(Pod \S+ Running){3}$/ })
        .waitFor();
      await objects.locator("> li", { hasText: /^Service shop(10\.[\d.]+ \w{5}){3}$/ }).waitFor();
      await keepPicture(tab, "objects");
      await tab.pressPower("node-2");
      await tab.reach(2, true);
      await tab.page.getByRole("link", { name: tab.t.next }).click();
      await tab.page.getByRole("heading", { name: lessons[1]!.title.en, exact: true }).waitFor();
      await tab.page.goto(server.url);
      const choice = tab.page.getByRole("combobox", { name: tab.t.lesson });
      expect(await choice.inputValue()).toBe(lessons[1]!.id);
      expect(await choice.locator("option", { hasText: "✓" }).allTextContents()).toEqual(["1. Why orchestration? ✓"]);
    },
    timeoutMs,
  );

  test(
    "a reload keeps edited files, a link does not replace them, and starting again discards them",
    async () => {
      await using tab = await open("#pod");
      const editorShows = (text: string) => tab.page.locator(".cm-content", { hasText: text }).waitFor();
      await tab.write("pod.yaml", "# mine");
      await tab.page.goto(server.url + scenarioToFragment({ lesson: "pod", files: { "pod.yaml": "# theirs" } })!);
      await editorShows("# theirs");
      await tab.write("pod.yaml", "# ours");
      await tab.page.reload();
      await editorShows("# ours");
      await tab.page.goto(`${server.url}#pod`);
      await editorShows("# mine");
      await tab.button(tab.t.restart).click();
      await tab.page.reload();
      await editorShows("# mine");
      await tab.confirm(tab.t.restart);
      await editorShows("kind: Pod");
      await tab.page.reload();
      await editorShows("kind: Pod");
    },
    timeoutMs,
  );

  test(
    "files and progress outlast Share, other lessons, other links and reloads, and no Secret is stored",
    async () => {
      await using tab = await open("#pod");
      const { page, t } = tab;
      await tab.type("kubectl create secret generic login --from-literal password=swordfish");
      await tab.button(t.share).click();
      await page.waitForURL(/#shared=/);
      const link = new URL(page.url()).hash;
      await tab.button(t.newFile).click();
      await page.reload();
      await tab.edit("pod.yaml", "9.99", "1.27");
      await tab.submit("pod.yaml");
      await page.getByText(t.solved).waitFor();

      const links = ["a", "b"].map((name) => scenarioToFragment({ lesson: "pod", files: { [name]: "# swordfish" } })!);
      for (const each of links) {
        await page.goto(server.url + each);
        await tab.button("new-1.yaml").waitFor({ state: "detached" });
        await tab.button(t.newFile).click();
      }
      for (const each of [links[0]!, "#pod"]) {
        await page.goto(server.url + each);
        await page.reload();
        await tab.button("new-1.yaml").waitFor();
      }
      expect(await page.locator("option", { hasText: "✓" }).allTextContents()).toEqual(["4. Pod ✓"]);
      const stored = await page.evaluate("JSON.stringify([localStorage, sessionStorage])");
      for (const secret of ["swordfish", link, ...links]) expect(stored).not.toContain(secret);
    },
    timeoutMs,
  );

  test(
    "two tabs keep their own files, and a new tab has the latest edit of each",
    async () => {
      await using context = await browser.newContext({ viewport: { width: 1400, height: 900 }, locale: "en" });
      const openTab = () => PlaygroundTab.open({ newPage: () => context.newPage() }, `${server.url}#probes`);
      const first = await openTab();
      const second = await openTab();
      await first.write("web.yaml", "# first web");
      await first.write("shop.yaml", "# first shop");
      await second.write("web.yaml", "# second web");
      await first.page.reload();
      expect(await first.type("cat web.yaml")).toBe("# first web");
      expect(await (await openTab()).type("cat web.yaml shop.yaml")).toBe("# second web# first shop");
    },
    timeoutMs,
  );

  test(
    "a double click acts once",
    async () => {
      await using tab = await open("#pod");
      for (const name of [tab.t.newFile, tab.t.apply, tab.t.switchOff("node-3")])
        await tab.button(name).dblclick({ delay: 100 });
      expect(await tab.type("ls")).toBe("new-1.yaml\npod.yaml\n");
      expect(await tab.page.locator(".typed").count()).toBe(2);
      await tab.button(tab.t.switchOn("node-3")).waitFor();
    },
    timeoutMs,
  );

  test(
    "a script's errors name their line",
    async () => {
      const files = {
        "syntax.js": "\nconst = 1;",
        "open.js": "if (true) {\n  list('Pod');",
        "throw.js": "watch('Node', (node) => {\n\n  node.a.b;\n});",
        "call.js": "\n\n\nawait list('Nothing');",
      };
      await using tab = await open(scenarioToFragment({ lesson: "pod", files })!);
      const errors = ["line 2: SyntaxError", "line 2: SyntaxError", "line 3: TypeError", "line 4: Error: the cluster"];
      for (const [index, name] of Object.keys(files).entries()) {
        await tab.submit(name);
        await tab.page.getByRole("log").getByText(`[${name}] ${errors[index]}`).waitFor({ timeout: 15_000 });
      }
    },
    timeoutMs,
  );

  test.each([
    ["en", "light"],
    ["ko", "dark"],
  ] as const)(
    "on a phone, files are renamed and deleted, and inserted text reaches the terminal (%s)",
    async (locale, colorScheme) => {
      const phone = { viewport: { width: 390, height: 800 }, isMobile: true, hasTouch: true };
      await using tab = await open("#volumes", { ...phone, locale, colorScheme });
      const { page, t } = tab;
      await tab.button(t.editor).tap();
      await tab.button(t.newFile).tap();
      await tab.confirm(t.renameFile, "notes.yaml");
      await page.getByText(t.nameTaken("notes.yaml")).waitFor();
      await tab.confirm(t.renameFile, "메모.yaml");
      await tab.button("notes.yaml").tap();
      await keepPicture(tab, `${locale}-phone-files`);
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(390);
      await tab.confirm(t.deleteFile);
      await page.reload();

      await tab.button(t.terminal).tap();
      await page.getByLabel(t.command, { exact: true }).tap();
      await page.keyboard.insertText("echo é 한글; ls");
      await page.keyboard.press("Enter");
      await page.getByRole("log").getByText("é 한글\n메모.yaml").waitFor();
      await tab.button(t.previousCommand).tap();
      expect(await page.getByLabel(t.command, { exact: true }).inputValue()).toBe("echo é 한글; ls");
      await tab.type("help");
      await keepPicture(tab, `${locale}-phone-help`);
      for (const name of [t.cluster, t.switchOff("node-3"), t.share]) await tab.button(name).tap();
      await page.getByText(t.omissions.outage("node-3")).waitFor();
      await keepPicture(tab, `${locale}-phone-share`);
    },
    timeoutMs,
  );

  test(
    "a lesson can be solved with only the keyboard",
    async () => {
      await using tab = await open("#why");
      const { keyboard } = tab.page;
      const reach = (name: string) =>
        eventually(
          `the focus is at ${name}`,
          async () => {
            await keyboard.press("Tab");
            return (await tab.button(name).and(tab.page.locator(":focus")).count()) === 1;
          },
          timeoutMs,
          0,
        );
      await reach(tab.t.switchOff("node-2"));
      await keyboard.press("Enter");
      await reach(tab.t.skipMinute);
      await keyboard.press("Space");
      await tab.page.getByText(tab.t.solved).waitFor();
      expect(await accessibilityViolations(tab.page)).toEqual([]);
    },
    timeoutMs,
  );

  test(
    "each view fits a mobile viewport in the dark theme",
    async () => {
      const phone = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };
      await using tab = await open("#ingress", { ...phone, colorScheme: "dark", locale: "ko" });
      await tab.button("kubectl apply -f ingress.yaml").tap();
      await tab.page.getByRole("log").getByText("created").waitFor();
      for (const view of ["lesson", "cluster", "editor", "terminal"] as const) {
        await tab.button(tab.t[view]).tap();
        await tab.page.getByRole("region", { name: tab.t[view] }).waitFor();
        await keepPicture(tab, `phone-${view}`);
        expect(await tab.page.evaluate("document.documentElement.scrollWidth")).toBe(360);
        expect(await accessibilityViolations(tab.page)).toEqual([]);
      }
    },
    timeoutMs,
  );

  test(
    "on a phone, applying a file in slow motion leads to the Next button",
    async () => {
      await using tab = await open("#parts", { viewport: { width: 390, height: 800 } });
      for (const name of ["cluster", "slowMotion", "editor", "apply"] as const) await tab.button(tab.t[name]).click();
      await tab.button(tab.t.step).waitFor();
      await tab.button(tab.t.terminal).click();
      await tab.page.getByText(tab.t.paused).waitFor();
    },
    timeoutMs,
  );

  test(
    "the cluster keeps running without timers or animation frames, as in a background tab",
    async () => {
      await using tab = await open("#leader");
      const leader = await tab.leader();
      await tab.page.evaluate("setTimeout = setInterval = requestAnimationFrame = () => 0");
      await tab.page.evaluate(`document.querySelector('[aria-label="${tab.t.switchOff(leader)}"]').click()`);
      const successors = `document.querySelectorAll('[data-role="leader"]:not([data-node="${leader}"])').length`;
      await eventually("another node leads", async () => (await tab.page.evaluate(successors)) === 1);
    },
    timeoutMs,
  );
});
