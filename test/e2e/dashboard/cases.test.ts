/** Reviews, deletions, history and logs, while a colleague or a failure changes the cluster. */
import { describe, expect, test } from "bun:test";
import { resources } from "#cmd/library/node.ts";
import type { Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { goTo, inspect } from "./sample.ts";
import { missingToolsOf, deploymentOf, useSite } from "./site.ts";

const press = (page: Page, name: string) => page.getByRole("main").getByRole("button", { name, exact: true }).click();
const confirm = (page: Page, name: string) =>
  page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
const sees = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
const refusal = async (code: number) => Response.json({ message: "refused by the test", code }, { status: code });

/** Appends to the line of the editor that has this text. */
async function append(page: Page, line: string, text: string): Promise<void> {
  await page.locator(".cm-line", { hasText: line }).click();
  await page.keyboard.press("End");
  await page.keyboard.type(text);
}

for (const browser of ["chromium", "firefox"] as const)
  describe.skipIf(cannotRun(...missingToolsOf(browser)))(`in ${browser}`, () => {
    const site = useSite(browser);
    const named = (name: string) => ({ namespace: "default", name });
    const tall = { viewport: { width: 1280, height: 1400 } };
    const containerOf = async (name: string) =>
      (await site.cluster.client.get(resources.deployments, named(name))).spec.template.spec.containers[0]!;
    const setContainer = (name: string, fields: object) =>
      site.cluster.client.patch(
        resources.deployments,
        named(name),
        { spec: { template: { spec: { containers: [{ name: "app", ...fields }] } } } },
        { type: "strategic" },
      );
    const setValue = (name: string, v: string) =>
      site.cluster.apply(`{ apiVersion: v1, kind: ConfigMap, metadata: { name: ${name} }, data: { v: "${v}" } }`);
    const valueOf = async (name: string) =>
      (await site.cluster.client.get(resources.configMaps, named(name))).data!["v"];

    test("an edit is merged with a colleague's, and a conflict is named", async () => {
      await site.cluster.apply(deploymentOf("edited"));
      const page = await site.open("objects/deployments.apps/default/edited?tab=yaml", tall);
      await append(page, "value: old", "er");
      await setContainer("edited", { image: "web:2" });
      await press(page, "Review changes");
      await sees(page, "Your edit is merged");
      await setContainer("edited", { env: [{ name: "MODE", value: "theirs" }] });
      await press(page, "Apply");
      await sees(page, "your change was not made");
      await press(page, "Review changes");
      await sees(page, "keeps your values: spec.template.spec.containers[app].env[MODE].value");
      await press(page, "Apply");
      await sees(page, "edited was changed");
      expect(await containerOf("edited")).toMatchObject({ image: "web:2", env: [{ value: "older" }] });
    });

    test("a dialog reports a colleague's change of the same field, and success once it is observed", async () => {
      await site.cluster.apply(deploymentOf("imaged"));
      const page = await site.open("objects/deployments.apps/default/imaged");
      await press(page, "Set image");
      await setContainer("imaged", { image: "web:2" });
      await page.getByLabel("Container app").fill("web:3");
      await confirm(page, "Set image");
      await sees(page, "your change was not made");
      expect((await containerOf("imaged")).image).toBe("web:2");
      await confirm(page, "Cancel");
      await press(page, "Scale");
      await page.getByLabel("Replicas").press("ArrowUp");
      await confirm(page, "Scale");
      await sees(page, "imaged was scaled to 2 pods");
      expect(
        (await site.cluster.client.get(resources.deployments, named("imaged"))).status!.readyReplicas,
      ).toBeGreaterThanOrEqual(2);
    });

    test("a draft outlives its object, and another namespace asks first", async () => {
      await setValue("drafted", "a");
      const page = await site.open("objects/configmaps/default/drafted?tab=yaml");
      await append(page, "v: a", "b");
      page.once("dialog", (question) => void question.dismiss());
      await page.getByLabel("Namespace").selectOption("kube-system");
      expect(await page.getByLabel("Namespace").inputValue()).toBe("");
      await site.cluster.client.delete(resources.configMaps, named("drafted"));
      await page.getByRole("button", { name: "Delete" }).waitFor({ state: "detached" });
      await press(page, "Review changes");
      await sees(page, "Applying creates it again");
      await press(page, "Apply");
      await sees(page, "drafted was changed");
      expect(await valueOf("drafted")).toBe("ab");
    });

    test("a deletion names what goes with it, and can be undone, also for a Job", async () => {
      await site.cluster.apply(`{ apiVersion: batch/v1, kind: Job, metadata: { name: once },
        spec: { template: { spec: { restartPolicy: Never, containers: [{ name: app, image: "task:1" }] } } } }`);
      const page = await site.open("objects/jobs.batch/default/once");
      await sees(page, "Complete");
      await press(page, "Delete");
      await page
        .getByRole("dialog")
        .getByText(/^once-\w{5}$/)
        .waitFor();
      await confirm(page, "Delete");
      await page.getByRole("button", { name: "Undo" }).click();
      await sees(page, "once was restored");
      await site.cluster.client.get(resources.jobs, named("once"));

      for (const [path, text] of [
        ["objects/namespaces/default", /including its volumes.*Deployment.*web.*CronJobreport/],
        ["objects/nodes/node-2", /must join again.*Pod.*web-/],
      ] as const) {
        await goTo(page, path);
        await press(page, "Delete");
        await page.getByRole("dialog").filter({ hasText: text }).waitFor();
        if (browser === "chromium") await inspect(page, `delete-${path.split("/")[1]}`, 800);
        await confirm(page, "Cancel");
      }
    });

    test("a deletion names custom resources, also if another kind cannot be listed", async () => {
      await setValue("owner", "a");
      const { uid } = (await site.cluster.client.get(resources.configMaps, named("owner"))).metadata;
      await site.cluster.apply(`{ apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
        metadata: { name: notes.example.com }, spec: { group: example.com, scope: Namespaced, names: { kind: Note, plural: notes },
        versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }] } }`);
      await site.cluster.apply(`{ apiVersion: example.com/v1, kind: Note,
        metadata: { name: owned, ownerReferences: [{ apiVersion: v1, kind: ConfigMap, name: owner, uid: ${uid} }] } }`);
      const page = await site.open("objects/configmaps/default/owner");
      await press(page, "Delete");
      expect(await page.getByRole("dialog").textContent()).toMatch(/Noteowned/);
      expect(await page.getByRole("dialog").textContent()).not.toContain("will also be deleted");
      await confirm(page, "Cancel");
      site.intercept = ({ url }) => (url.endsWith("/secrets") ? refusal(403) : undefined);
      await press(page, "Delete");
      expect(await page.getByRole("dialog").textContent()).toMatch(/will also be deleted.*Noteowned/);
      if (browser === "chromium") await inspect(page, "delete-partly-known", 800);
    });

    test("a read survives a health check that times out once", async () => {
      await setValue("patient", "a");
      const page = await site.open("objects/configmaps/default/patient");
      const toHang = ["/secrets", "/readyz"];
      site.intercept = ({ url }) => {
        if (toHang.length === 0 || !url.endsWith(toHang[0]!)) return undefined;
        toHang.shift();
        return new Promise(() => {});
      };
      await press(page, "Delete");
      expect(await page.getByRole("dialog").textContent()).toBe("Delete the ConfigMap patient?CancelDelete");
      expect(toHang).toEqual([]);
    });

    test("a deletion warns of owned objects if the kinds are unknown", async () => {
      site.intercept = ({ url }) => (/\/apis?$/.test(url) ? refusal(500) : undefined);
      const page = await site.open("objects/deployments.apps/default/web");
      await press(page, "Delete");
      expect(await page.getByRole("dialog").textContent()).toContain("will also be deleted");
    });

    test("a failed permission review is repeated", async () => {
      site.intercept = ({ url }) => (url.includes("/selfsubjectaccessreviews") ? refusal(503) : undefined);
      const page = await site.open("objects/deployments.apps/default/web", { user: "viewer" });
      const scale = page.getByRole("button", { name: "Scale" });
      await scale.waitFor();
      site.intercept = undefined;
      await scale.waitFor({ state: "detached" });
    });

    test("a failed log search shows why", async () => {
      site.intercept = ({ url }) => (url.includes("grep=") ? refusal(500) : undefined);
      const page = await site.open("objects/deployments.apps/default/web?tab=logs&filter=absent");
      await sees(page, "refused by the test");
    });

    test("errors use the user's words, and Deploy creates a new namespace", async () => {
      const page = await site.open("create?filter=configmaps");
      await append(page, "name:", "Bad_Name");
      await press(page, "Review changes");
      await sees(page, "“Bad_Name” is not a valid name");
      page.once("dialog", (question) => void question.accept());
      await page.getByRole("link", { name: "Deploy", exact: true }).click();
      await page.getByLabel("Image", { exact: true }).fill("web:1");
      await page.getByRole("main").getByLabel("Namespace").fill("fresh");
      await press(page, "Deploy");
      await page.getByRole("heading", { name: "web", exact: true }).waitFor();
      expect((await site.cluster.client.list(resources.deployments, { namespace: "fresh" })).items).toHaveLength(1);
    });

    test("a node whose requests hang is named, and blocks no other log; a search matches only the text", async () => {
      const { items } = await site.cluster.client.list(resources.pods, {
        namespace: "default",
        labelSelector: "app=web",
      });
      const { metadata, spec } = items[0]!;
      site.intercept = ({ url }) => (url.includes(`${metadata.name}/log`) ? new Promise(() => {}) : undefined);
      const page = await site.open("objects/deployments.apps/default/web?tab=logs");
      await sees(page, `these nodes are not responding: ${spec.nodeName}`);
      await sees(page, "2 lines");
      site.intercept = undefined;
      await sees(page, "3 lines");
      await page.getByLabel("Search in logs").fill("app");
      await sees(page, "Nothing found.");
    });

    test("a cordoned node is ready, and a lost quorum shows, also after a reload", async () => {
      const { client, nodes } = site.cluster;
      await client.patch(resources.nodes, { name: "node-3" }, { spec: { unschedulable: true } }, { type: "merge" });
      const page = await site.open("");
      const tile = page.locator(".tile", { hasText: "Nodes" });
      await tile.getByText("3 of 3 ready").waitFor();
      for (const node of nodes.slice(1)) node.kill();
      for (const show of [async () => {}, () => page.reload()]) {
        await show();
        await sees(page, "This server has no quorum");
        await tile.getByText("? of 3 ready").waitFor();
      }
      await page.locator(".problem", { hasText: "cannot find a store leader" }).first().waitFor();
      if (browser === "chromium") await inspect(page, "no-quorum", 800);
      for (const node of nodes.slice(1)) node.start();
      await eventually("the recovery", async () => (await page.getByText("This server has no quorum").count()) === 0);
    });
  });
