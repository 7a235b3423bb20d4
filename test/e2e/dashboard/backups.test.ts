/** Tests a first backup, a restore and an undo in Chromium, on a real node with restic. Each test builds on the last. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { translations } from "#cmd/dashboard/translations.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { s3Keys, sharedDirectory, startMinio, startSshd } from "../../outside/programs.ts";
import { type Browser, launchBrowser, type Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noCondaPackage, noTool } from "../../support/skip.ts";
import { Cluster, skipReason } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";
import {
  type DashboardCommand,
  desktop,
  goTo,
  inspect,
  openBrowserPage,
  type OpenedPage,
  startDashboardCommand,
} from "./sample.ts";

const database = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: db, image: ${busyboxImage}, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}`;

const t = translations.en;
const claim = "shop/data-db-0";

/** Fills the directory with links to all other programs, and returns it. */
function pathWithoutRestic(directory: string): string {
  mkdirSync(directory);
  const names = new Set(
    process.env["PATH"]!.split(":")
      .filter(existsSync)
      .flatMap((each) => readdirSync(each)),
  );
  for (const name of names) {
    const program = Bun.which(name);
    if (program && name !== "restic") symlinkSync(program, join(directory, name));
  }
  return directory;
}

describe.skipIf(cannotRun(skipReason, noTool("chromium")))("backups and undo in the dashboard", () => {
  let cluster: Cluster;
  let browser: Browser;
  let command: DashboardCommand;
  let opened: OpenedPage;
  let page: Page;
  let outside: string;

  const inShop = (...words: string[]) => cluster.must(["-n", "shop", ...words]);
  const write = (text: string) => inShop("exec", "db-0", "--", "sh", "-c", `echo ${text} > /data/note`);
  const holds = (text: string) =>
    eventually(
      `the note ${text}`,
      async () => (await inShop("exec", "db-0", "--", "cat", "/data/note")).trim() === text,
    );
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const press = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  const confirm = (name: string) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  const rowOf = (table: string, text: string) =>
    page.getByRole("table", { name: table, exact: true }).getByRole("row").filter({ hasText: text }).first();
  async function actOn(table: string, text: string, action: string): Promise<void> {
    await rowOf(table, text).hover();
    await rowOf(table, text).getByLabel(action, { exact: true }).click();
  }
  async function deleteClaim(): Promise<void> {
    await inShop("scale", "sts/db", "--replicas=0");
    await inShop("delete", "pvc", "data-db-0");
  }

  beforeAll(async () => {
    outside = mkdtempSync(join(tmpdir(), "kubun-outside-"));
    const path = pathWithoutRestic(join(outside, "bin"));
    cluster = new Cluster(["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"], {
      wrap: (words) => ["env", `PATH=${path}`, ...words],
    });
    await cluster.start();
    await importBusybox(cluster);
    await cluster.must(["create", "namespace", "shop"]);
    await cluster.must(["apply", "-f", "-"], { stdin: database });
    await inShop("rollout", "status", "sts/db");
    await write("saved");
    [browser, command] = await Promise.all([
      launchBrowser(cachedTool("chromium")!),
      startDashboardCommand(cluster.kubeconfig),
    ]);
    opened = await openBrowserPage(browser, command.link);
    page = opened.page;
  });

  afterEach(() => expect(opened.faults.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await command?.[Symbol.asyncDispose]();
    await cluster?.[Symbol.asyncDispose]();
    rmSync(outside, { recursive: true, force: true });
  });

  test("a first backup hands over its password, reports failures with their reasons, and then succeeds", async () => {
    await goTo(page, "backups");
    await page.getByRole("link", { name: t.setUpBackups }).click();
    writeFileSync(join(outside, "file"), "");
    await page.getByLabel(t.backupDirectory, { exact: true }).fill(join(outside, "file/disk"));
    await page.getByLabel(t.backupTimes).fill("nightly");
    await press(t.backUpNow);
    await sees(t.invalidBackupSchedule);
    await page.getByLabel(t.backupTimes).fill("@yearly");
    await press(t.backUpNow);

    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("link", { name: t.download }).click(),
    ]);
    const password = readFileSync(await download.path(), "utf8");
    await sees(password);
    await inspect(page, "backup-password", 800);
    await press(t.backUpNow);
    expect(await cluster.must(["get", "backupschedules", "-o", "name"])).toBe("");
    await page.getByLabel(t.backupPasswordKept).check();
    await press(t.backUpNow);
    await sees(t.resticMissing);

    symlinkSync(Bun.which("restic")!, join(outside, "bin/restic"));
    await press(t.backUpNow);
    await confirm(t.backUpNow);
    await sees(/not a directory/i);
    expect(await page.getByText(t.backupOutcomes.Completed).count()).toBe(0);
    await inspect(page, "backup-failed", 1000);

    const disk = join(outside, "disk");
    await page.getByLabel(t.backupDirectory, { exact: true }).fill(disk);
    await press(t.backUpNow);
    await page.getByRole("dialog").getByText(`node:m1:${disk}`).waitFor();
    await press(t.backUpNow);
    await sees(t.backupOutcomes.Completed);
    const snapshots = await mustRun(["restic", "--no-cache", "-r", join(disk, "_cluster"), "snapshots"], {
      env: { RESTIC_PASSWORD: password },
    });
    expect(snapshots).toContain("part=state");
  }, 180_000);

  test("a running verification shows, and a phone keeps a backup's state and age", async () => {
    await goTo(page, "backups");
    const row = rowOf(t.backups, `${outside}/disk`);
    // The schedule verifies its first backup by itself.
    await row.locator("time").nth(1).waitFor();
    await actOn(t.backups, `${outside}/disk`, t.verify);
    await Promise.all([row.getByText(t.verifying).waitFor(), confirm(t.verify)]);
    await page.setViewportSize({ width: 390, height: 800 });
    await row.getByText(t.backupStates.Completed).waitFor();
    expect(await row.locator("time").first().isVisible()).toBe(true);
    await page.setViewportSize(desktop);
    await inspect(page, "backups", 800);
  }, 120_000);

  test("a volume is restored from the backup that the review names, although a newer one appears", async () => {
    await write("later");
    await goTo(page, "volumes");
    await actOn(t.localVolumes, claim, t.restoreFromBackup);
    await sees(await inShop("get", "pvc", "data-db-0", "-o", "jsonpath={.spec.volumeName}"));
    const choice = page.getByLabel(t.backupToRestore, { exact: true });
    const reviewed = await choice.inputValue();
    await page.getByRole("checkbox").check();
    expect(await cluster.cli(["backup", "create"])).toMatchObject({ code: 0 });
    await choice.locator("option").nth(1).waitFor({ state: "attached" });
    expect(await choice.inputValue()).toBe(reviewed);
    await inspect(page, "restore", 800);
    await press(t.restore);
    await sees(t.restoreOutcomes.Succeeded);
    await holds("saved");
  }, 180_000);

  test("a deleted claim comes back with its files", async () => {
    await write("claim");
    await deleteClaim();
    await goTo(page, "volumes");
    await rowOf(t.recentlyDeleted, claim).waitFor();
    const height = (await page.getByRole("table", { name: t.localVolumes }).locator("..").boundingBox())!.height;
    expect(height).toBeGreaterThan(40);
    await inspect(page, "recently-deleted", 800);
    await actOn(t.recentlyDeleted, claim, t.undelete);
    await confirm(t.undelete);
    await sees(t.undeleted(claim));
    expect(await inShop("get", "pvc", "data-db-0", "-o", "jsonpath={.status.phase}")).toBe("Bound");
    await inShop("scale", "sts/db", "--replicas=1");
    await holds("claim");
  }, 120_000);

  test("a claim that its StatefulSet has created again gets the deleted files", async () => {
    await write("first");
    await deleteClaim();
    await inShop("scale", "sts/db", "--replicas=1");
    await eventually("the new claim", async () => (await write("second")) === "");
    await actOn(t.recentlyDeleted, claim, t.undelete);
    await sees(t.undeleteReplaces(claim));
    await inspect(page, "undelete-recreated", 800);
    await confirm(t.undelete);
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await holds("first");
  }, 120_000);

  test("a deleted namespace comes back with its workloads and files", async () => {
    await write("namespace");
    await cluster.must(["delete", "namespace", "shop"]);
    await actOn(t.recentlyDeleted, t.namespace, t.undelete);
    await page.getByRole("dialog").getByText("data-db-0").waitFor();
    await inspect(page, "undelete-namespace", 800);
    await confirm(t.undelete);
    await sees(t.undeleted("shop"));
    await holds("namespace");
  }, 180_000);

  test("a server gets the credentials from the form, and its refusal is shown", async () => {
    const received = new Set<string | null>();
    using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch({ headers }) {
        received.add(headers.get("authorization"));
        return new Response(null, { status: 401 });
      },
    });
    await goTo(page, "backups/setup");
    await page.getByLabel(t.backupTarget, { exact: true }).selectOption("rest");
    await page.getByLabel(t.backupAddress).fill(server.url.href);
    await page.getByLabel(t.backupCredentials.RESTIC_REST_USERNAME).fill("jane");
    await page.getByLabel(t.backupCredentials.RESTIC_REST_PASSWORD).fill("sesame");
    await press(t.backUpNow);
    await sees(t.scheduleReplaced(`node:m1:${outside}/disk`));
    await confirm(t.backUpNow);
    await page.getByRole("alert").getByText(/401/).first().waitFor();
    expect([...received]).toEqual([`Basic ${btoa("jane:sesame")}`]);
    await inspect(page, "backup-refused", 1000);
  }, 120_000);

  async function backUpTo(kind: string, address: string, credentials: Record<string, string>): Promise<void> {
    await goTo(page, "backups");
    await goTo(page, "backups/setup");
    await page.getByLabel(t.backupTarget, { exact: true }).selectOption(kind);
    await page.getByLabel(t.backupAddress).fill(address);
    for (const [label, value] of Object.entries(credentials)) await page.getByLabel(label).fill(value);
    await press(t.backUpNow);
    await confirm(t.backUpNow);
    await page.getByText(t.backupOutcomes.Completed).waitFor({ timeout: 240_000 });
  }

  test.skipIf(cannotRun(noCondaPackage("minio-server")))("the form backs up to S3", async () => {
    await using minio = await startMinio();
    await minio.request(`${minio.origin}/bucket`, { method: "PUT" });
    await backUpTo("s3", `${minio.origin}/bucket`, {
      [t.backupCredentials.AWS_ACCESS_KEY_ID]: s3Keys.accessKeyId,
      [t.backupCredentials.AWS_SECRET_ACCESS_KEY]: s3Keys.secretAccessKey,
    });
    expect(await (await minio.request(`${minio.origin}/bucket`)).text()).toContain("_cluster/snapshots/");
  });

  test.skipIf(cannotRun(noTool("sshd"), !Bun.which("ssh") && "ssh is not installed"))(
    "the form backs up over SFTP",
    async () => {
      await using sshd = await startSshd();
      const directory = sharedDirectory();
      await backUpTo("sftp", `${sshd.origin}/${directory}`, {
        [t.backupCredentials.sshKey]: sshd.credentials.sshKey,
        [t.backupCredentials.knownHosts]: sshd.credentials.knownHosts,
      });
      expect(readdirSync(join(directory, "_cluster/snapshots"))).not.toBeEmpty();
    },
  );
});
