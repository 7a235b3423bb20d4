/** Tests the compiled binary's dashboard in Chromium. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import { cachedTool } from "#scripts/tools.ts";
import { accessibilityViolations, type Browser, launchBrowser, type Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { type Cluster, skipReason } from "../harness.ts";
import { busyboxImage } from "../images.ts";
import {
  type DashboardCommand,
  goTo,
  inspect,
  openBrowserPage,
  type OpenedPage,
  serverOrigin,
  startDashboardCommand,
  startShop,
} from "./sample.ts";
import { DashboardUser, usabilityTasks } from "./tasks.ts";

const chromium = cachedTool("chromium");

/** Retries, because live data can remove an element while axe inspects it. A real violation persists. */
async function expectAccessible(page: Page): Promise<void> {
  if ((await accessibilityViolations(page)).length > 0) expect(await accessibilityViolations(page)).toEqual([]);
}

describe.skipIf(cannotRun(skipReason, noTool("chromium")))("the dashboard", () => {
  let cluster: Cluster;
  let browser: Browser;
  let command: DashboardCommand;
  let admin: OpenedPage;
  let page: Page;
  let person: DashboardUser;

  beforeAll(async () => {
    cluster = await startShop("--anonymous-auth=true");
    [browser, command] = await Promise.all([launchBrowser(chromium!), startDashboardCommand(cluster.kubeconfig)]);
    admin = await openBrowserPage(browser, command.link);
    page = admin.page;
    person = new DashboardUser(page, cluster);
  });

  afterEach(() => expect(admin.faults.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await command?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
  });

  /** Maps each page to a text that appears once it has loaded. */
  const pages: Readonly<Record<string, string | RegExp>> = {
    "": "Recent warnings",
    workloads: "CronJob",
    "objects/pods": "database-0",
    "objects/events": "Started",
    "objects/nodes": "m1",
    "objects/services": "ClusterIP",
    network: "Select a cell",
    volumes: "Local volumes",
    backups: "Backups",
    dns: /Add more with a DNSConfig/,
    alerts: /Get notified in ntfy/,
    members: "Leader",
    users: "kubernetes-admin",
    kinds: "APIService",
    deploy: "Host name",
    applications: /No application is running/,
    compose: "Project name",
    "create?filter=configmaps": "ConfigMap",
    "objects/nodes/m1": "database-0",
    "objects/pods/shop/report": /^Insufficient memory/,
    "objects/deployments.apps/shop/web": "Rollouts",
    "objects/deployments.apps/shop/web?tab=logs": "GET /cart",
    "objects/deployments.apps/shop/web?tab=terminal": "/ #",
    "objects/deployments.apps/shop/web?tab=yaml": "apps/v1",
    "objects/deployments.apps/shop/web?tab=history": "First known version",
    "objects/deployments.apps/shop/web?tab=monitoring": "GET /cart",
    "objects/nodes/m1?tab=monitoring": "Timeline",
    timeline: "ongoing",
    "objects/cronjobs.batch/shop/backup": "0 3 29 2 *",
    "objects/ingresses.networking.k8s.io/shop/shop": "web:80",
    "objects/services/shop/web": "web.shop.svc",
    "objects/configmaps/shop/settings": "<img src=x onerror=alert(1)>",
    "objects/rolebindings.rbac.authorization.k8s.io/shop/viewer": "roleRef.name",
    "objects/nonsense": "This cluster does not serve nonsense.",
  };

  // Pages alternate between light and dark. Each component appears on several pages.
  test.each(Object.entries(pages).map(([path, text], at) => [path, at % 2 === 0 ? "light" : "dark", text] as const))(
    "/ui/%s in the %s theme passes axe and fits a mobile viewport",
    async (path, colorScheme, text) => {
      await page.emulateMedia({ colorScheme });
      await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
      await goTo(page, path);
      await person.sees(text);
      await expectAccessible(page);
      await page.setViewportSize({ width: 360, height: 700 });
      const overflow = `[document.documentElement, document.querySelector("main")].every((each) => each.scrollWidth <= each.clientWidth)`;
      await eventually("a page without overflow", () => page.evaluate<boolean>(overflow)).finally(() =>
        page.setViewportSize({ width: 1280, height: 800 }),
      );
    },
  );

  test("users open the dashboard with their kubeconfig, until an administrator revokes them there", async () => {
    const kubeconfig = `${cluster.dataDirectory}/jane.yaml`;
    await Bun.write(kubeconfig, (await cluster.cli(["user", "add", "jane", "--role", "view", "-n", "shop"])).stdout);
    await using own = await startDashboardCommand(kubeconfig);
    const jane = (await openBrowserPage(browser, own.link)).page;
    await jane.getByRole("link", { name: "Pods" }).first().click();
    await jane.getByText("database-0").first().waitFor();
    await goTo(jane, "timeline?namespace=shop");
    await jane.getByText("You do not have permission to read some entries").waitFor();
    await inspect(jane, "viewer-timeline");
    await jane.locator(".timeline > li", { hasText: "exited with code" }).getByRole("link").first().click();
    await jane.getByRole("button", { name: "First crash" }).click();
    await jane.getByRole("log").getByText("exited with code").first().waitFor();
    await jane.getByRole("list", { name: "Events" }).waitFor();
    await inspect(jane, "viewer-crash");
    expect(await jane.getByRole("alert").count()).toBe(0);
    await jane.close();
    await goTo(page, "users");
    const row = page.getByRole("row").filter({ hasText: "jane" });
    await row.hover();
    await row.getByRole("button", { name: "Revoke" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
    await row.getByText("Revoked").waitFor();
    expect((await cluster.cli(["get", "pods", "--kubeconfig", kubeconfig])).stderr).toContain("Unauthorized");
  });

  test.each(Object.keys(usabilityTasks))("a user can %s in the documented number of clicks", async (name) => {
    await person.begin();
    await usabilityTasks[name]!(person);
    const row = (await Bun.file("docs/reference/dashboard.md").text())
      .split("\n")
      .find((line) => line.startsWith(`| ${name} `));
    expect(Number(row?.split("|")[2])).toBe(person.clicks);
  });

  test("Look back does not tell an administrator that a list without history is forbidden", async () => {
    await goTo(page, `?namespace=kube-public&at=${new Date().toISOString().slice(0, 19)}Z`);
    await page.getByText("No problems found.").waitFor();
    expect(await page.getByText("checks were skipped").count()).toBe(0);
    await goTo(page, "");
  });

  test("a pasted Compose file runs, is shown as one application, and keeps its volume when it is removed", async () => {
    const paste = async (keys: string) => {
      const service = `{ image: $IMAGE, init: true, command: sleep 3600, ports: ["8099:80"], ${keys} }`;
      await page
        .getByLabel("Compose file", { exact: true })
        .fill(`name: blog\nservices:\n  my_db: ${service}\nvolumes: { data: }`);
      await page.getByLabel("Environment variables").fill(`IMAGE=${busyboxImage}`);
      await person.press("Deploy");
    };
    await goTo(page, "compose");
    // The message about an earlier test's failed deployment stays until it is dismissed.
    await page.reload();
    await paste("volumes: [./data:/data:ro]");
    await person.sees(/compose.yaml:3: .*no cluster node can access/);
    await paste("volumes: [data:/data]");
    await person.sees("blog is running.");
    // Only the application's page asks before a volume gains a second writer.
    await goTo(page, "objects/deployments.apps/blog/my-db");
    await page.getByRole("button", { name: "Set image" }).waitFor();
    expect(await page.getByRole("button", { name: "Scale" }).count()).toBe(0);
    await person.open("Applications", "blog");
    await page.getByRole("listitem", { name: "my_db" }).getByText("no other node can run it").waitFor();
    await person.sees(/8099\/tcp/);
    await expectAccessible(page);
    await person.press("Remove");
    await person.confirm("Remove");
    expect(await cluster.must(["get", "deployments,pvc", "-n", "blog", "-o", "name"])).toBe(
      "persistentvolumeclaim/data\n",
    );
  });

  test("logs follow new lines, and warnings of the server are shown", async () => {
    await goTo(page, "objects/pods/shop/database-0?tab=logs");
    await person.sees("No lines yet.");
    await cluster.must(["exec", "-n", "shop", "database-0", "--", "sh", "-c", "echo checkpoint > /proc/1/fd/1"]);
    await person.sees("checkpoint");
    await cluster.must(["label", "namespace", "shop", "pod-security.kubernetes.io/warn=restricted"]);
    await goTo(page, "objects/deployments.apps/shop/busybox");
    await person.press("Restart");
    await person.confirm("Restart");
    const warning = page.locator(".toast", { hasText: 'would violate PodSecurity "restricted' });
    await warning.getByRole("button", { name: "Close" }).click();
  });

  test("a log search finds a line before the last thousand", async () => {
    const script = "(echo first-needle; seq 1500) > /proc/1/fd/1";
    await cluster.must(["exec", "-n", "shop", "database-0", "--", "sh", "-c", script]);
    await goTo(page, "objects/pods/shop/database-0?tab=logs");
    await person.sees("Earlier lines are not shown.");
    await page.getByLabel("Search in logs").fill("NEEDLE");
    await page.getByRole("log").getByText("first-needle").waitFor();
  });

  test("Restore brings back the version that Look back shows, however many writes followed", async () => {
    const path = "/api/v1/namespaces/shop/configmaps";
    const versionOf = (v: string) => ({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: { name: "tuned" },
      data: { v },
    });
    const apply = (...items: readonly object[]) =>
      cluster.must(["apply", "--server-side", "-n", "shop", "-f", "-"], {
        stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
      });
    await apply(versionOf("good"));
    const { items } = JSON.parse(await cluster.must(["get", "--raw", `${path}/tuned?history=true`]));
    await apply(...Array.from({ length: 250 }, (_, at) => versionOf(`bad-${at}`)));
    await cluster.must(["delete", "-n", "shop", "configmap/tuned"]);

    await goTo(page, "objects/configmaps/shop/tuned?tab=history");
    await page.getByRole("button", { name: "Show earlier versions" }).waitFor();
    expect(await page.getByText("First known version").count()).toBe(0);
    await goTo(page, `objects/configmaps/shop/tuned?tab=history&at=${items[0].time}`);
    await page.locator("[aria-current=true]", { hasText: "First known version" }).waitFor();
    await person.press("Restore");
    await page.getByRole("dialog").getByText("v: good").waitFor();
    await inspect(page, "restore", 800);
    await person.confirm("Restore");
    await person.finds("configmap/tuned", ".data.v", "good");
    await goTo(page, "");
  });

  describe("with the keyboard alone", () => {
    const focused = () => page.locator(":focus");
    const tabTo = async (name: string) => {
      for (let presses = 0; presses < 60; presses++) {
        await page.keyboard.press("Tab");
        if ((await page.evaluate("document.activeElement.ariaLabel ?? document.activeElement.textContent")) === name)
          return;
      }
      throw new Error(`Tab does not reach ${name}`);
    };

    test("search opens a pod terminal, and Shift+Tab moves focus out of it", async () => {
      await person.begin();
      await page.keyboard.press("Control+k");
      await page.keyboard.type("exec database-0");
      await page.getByRole("option", { name: /database-0/, selected: true }).waitFor();
      await expectAccessible(page);
      await page.keyboard.press("Enter");
      await person.sees("/ #");
      await page.keyboard.type("echo caf");
      await page.keyboard.insertText("e-$((6*7))");
      await page.keyboard.press("Enter");
      await person.sees("cafe-42");
      await page.keyboard.press("Shift+Tab");
      expect(await focused().textContent()).toBe("New shell");
    });

    test("arrow keys reach rows that are not rendered yet", async () => {
      await person.begin();
      await tabTo("Advanced");
      await page.keyboard.press("Enter");
      await tabTo("All kinds");
      await page.keyboard.press("Enter");
      await tabTo("APIService");
      expect(await page.getByRole("link", { name: "VolumeAttachment" }).count()).toBe(0);
      await page.keyboard.press("End");
      await focused()
        .filter({ hasText: /^Volume|^Workload/ })
        .waitFor();
      await page.keyboard.press("Home");
      await focused().filter({ hasText: "APIService" }).waitFor();
      await page.keyboard.press("/");
      await page.keyboard.type("coupons");
      await tabTo("Coupon");
      await page.keyboard.press("Enter");
      await page.getByRole("row", { name: /spring shop 15/ }).waitFor();
    });

    test("a custom resource is deleted, and restored from its history", async () => {
      await goTo(page, "objects/coupons.example.com/shop/spring");
      await person.sees("Metadata");
      await tabTo("Delete");
      await page.keyboard.press("Enter");
      await page.getByRole("dialog").waitFor();
      await expectAccessible(page);
      await tabTo("Delete");
      await page.keyboard.press("Enter");
      await person.sees("Nothing here.");
      await goTo(page, "objects/coupons.example.com/shop/spring?tab=history");
      await person.sees("Deleted");
      await tabTo("Restore");
      await page.keyboard.press("Enter");
      await page.getByRole("dialog").waitFor();
      await tabTo("Restore");
      await page.keyboard.press("Enter");
      await person.finds("coupon/spring", ".spec.percent", "15");
    });

    test("the editor completes fields and marks unknown ones, and the dry run rejects them", async () => {
      await goTo(page, "create");
      await page.getByRole("textbox", { name: "YAML" }).waitFor();
      await tabTo("YAML");
      await page.keyboard.insertText(
        "apiVersion: v1\nkind: Pod\nmetadata: { name: a }\nspec:\n  colour: red\n  containers:\n  - name: a\n    ",
      );
      await page.keyboard.type("imagePu");
      await page.getByRole("option", { name: /imagePullPolicy/ }).waitFor();
      await page.keyboard.type("llPolicy: Never");
      await page.locator(".cm-lintRange-error", { hasText: "colour" }).waitFor();
      await page.keyboard.press("Control+Enter");
      await page.getByRole("alert").filter({ hasText: "spec.colour" }).waitFor();
      await goTo(page, "");
    });
  });

  test("the mobile menu and problem messages are localized in Korean", async () => {
    await using second = await startDashboardCommand(cluster.kubeconfig);
    const phone = await openBrowserPage(browser, second.link, {
      locale: "ko-KR",
      viewport: { width: 390, height: 760 },
      hasTouch: true,
      isMobile: true,
    });
    await phone.page.getByText(/payments 컨테이너가 계속 종료됩니다/).waitFor();
    await expectAccessible(phone.page);
    await phone.page.getByRole("button", { name: "메뉴" }).tap();
    await phone.page.getByRole("link", { name: "파드", exact: true }).tap();
    await phone.page.getByRole("link", { name: "database-0" }).waitFor();
    await phone.page.close();
    expect(phone.faults).toEqual([]);
  });

  test("the sign-in link is single-use, and its code is removed from the URL", async () => {
    await using second = await startDashboardCommand(cluster.kubeconfig);
    const owner = await openBrowserPage(browser, second.link);
    await owner.page.getByRole("heading", { name: "Overview" }).waitFor();
    expect(owner.page.url()).toBe(`${second.origin}/ui/`);
    expect(await owner.page.context().cookies()).toEqual([]);
    const late = await openBrowserPage(browser, second.link);
    await late.page.getByText("The link has expired or was already used.").waitFor();
    await owner.page.getByText("You were signed out").waitFor();
    await Promise.all([owner.page.close(), late.page.close()]);
  });

  describe("on the API server port", () => {
    let viewer: OpenedPage;
    afterAll(() => viewer?.page.close());

    test("a pasted token gives its owner's permissions, and no more", async () => {
      viewer = await openBrowserPage(browser, `${serverOrigin}/ui/objects/deployments.apps/shop/web?namespace=shop`);
      const user = new DashboardUser(viewer.page, cluster);
      const signIn = async (token: string) => {
        await viewer.page.getByLabel("Or paste a token").fill(token);
        await user.press("Sign in");
      };
      await signIn("rubbish");
      await user.sees("The server does not accept this token.");
      await expectAccessible(viewer.page);
      await signIn(await cluster.must(["create", "token", "-n", "shop", "viewer"]));
      await user.sees("Ready 3 / 3");
      // The watch is a WebSocket, which sends its token as a subprotocol.
      await cluster.must(["scale", "-n", "shop", "deploy/web", "--replicas=1"]);
      await user.sees("Ready 1 / 1");
      expect(await viewer.page.getByRole("button", { name: "Scale" }).count()).toBe(0);
      await user.open("Pods", "database-0");
      await viewer.page.getByRole("link", { name: "Logs" }).waitFor();
      await viewer.page.getByRole("link", { name: "Terminal" }).waitFor({ state: "detached" });
      await user.open("Overview");
      await user.sees("Some checks were skipped");
      expect(viewer.faults).toEqual([]);
    });

    test("a page that a tenant serves on the same origin cannot read the token", async () => {
      await cluster.must(["create", "role", "-n", "shop", "open", "--verb=get", "--resource=services/proxy"]);
      await cluster.must(["create", "rolebinding", "-n", "shop", "open", "--role=open", "--user=system:anonymous"]);
      await eventually("the tenant's page", async () =>
        (await viewer.page.goto(`${serverOrigin}/api/v1/namespaces/shop/services/web:80/proxy/`))?.ok(),
      );
      expect(await viewer.page.textContent("body")).toContain("tenant");
      expect(await viewer.page.title()).toBe("");
      expect(await viewer.page.evaluate<string>("window.origin")).toBe("null");
    });

    test("a revoked token ends the session", async () => {
      await viewer.page.goto(`${serverOrigin}/ui/objects/pods?namespace=shop`);
      await viewer.page.getByRole("link", { name: "database-0" }).waitFor();
      await cluster.must(["delete", "serviceaccount", "-n", "shop", "viewer"]);
      await viewer.page.getByText("You were signed out").waitFor();
      expect(await viewer.page.evaluate("sessionStorage.length + localStorage.length")).toBe(0);
    });
  });

  test("lists resume updating after the server is killed", async () => {
    await goTo(page, "objects/pods");
    await person.sees("database-0");
    await cluster.crash();
    await person.sees(/The connection was lost|The server is not responding/);
    await cluster.start();
    await cluster.must(["run", "-n", "shop", "afterwards", "--image=none"]);
    await person.sees("afterwards");
  });
});
