/** The twenty everyday tasks from docs/reference/dashboard.md, in execution order. Each starts on the home page. */
import type { Locator } from "playwright-core";
import type { Page } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import type { Cluster } from "../harness.ts";
import { busyboxImage } from "../images.ts";

/** Uses the dashboard with a mouse and counts the clicks. A click into a text field does not count. */
export class DashboardUser {
  clicks = 0;
  readonly page: Page;
  readonly cluster: Cluster;

  constructor(page: Page, cluster: Cluster) {
    this.page = page;
    this.cluster = cluster;
  }

  async click(target: Locator): Promise<void> {
    this.clicks += 1;
    await target.click();
  }

  /** Goes to the home page and resets the click count. */
  async begin(): Promise<void> {
    await this.page.keyboard.press("Escape");
    await this.page.getByRole("link", { name: "kubun", exact: true }).click();
    await this.page.getByRole("heading", { name: "Overview" }).waitFor();
    this.clicks = 0;
  }

  /** Clicks a menu entry, and then each of `links`. */
  async open(entry: string, ...links: readonly (string | RegExp)[]): Promise<void> {
    await this.click(this.page.getByRole("navigation", { name: "Menu" }).getByRole("link", { name: entry }));
    for (const name of links)
      await this.click(this.page.getByRole("main").getByRole("link", { name, exact: true }).first());
  }

  /** Clicks an action icon in an object's row. */
  async act(name: string, action: string): Promise<void> {
    const row = this.page.getByRole("row").filter({ has: this.page.getByRole("link", { name, exact: true }) });
    const icon = row.getByLabel(action, { exact: true });
    // Rows move while their lists are loading.
    await this.page.locator("[role=table][aria-busy=false]").waitFor();
    await row.hover();
    await this.click(icon);
  }

  press(name: string | RegExp): Promise<void> {
    return this.click(this.page.getByRole("main").getByRole("button", { name, exact: true }).first());
  }

  /** Confirms a dialog, and waits until the server accepts the change. */
  async confirm(name: string): Promise<void> {
    await this.click(this.page.getByRole("dialog").getByRole("button", { name, exact: true }));
    await this.page.getByRole("dialog").waitFor({ state: "detached" });
  }

  async sees(text: string | RegExp): Promise<void> {
    const main = this.page.getByRole("main");
    try {
      await main.getByText(text).first().waitFor();
    } catch (cause) {
      throw new Error(`${this.page.url()} does not show ${text}, but:\n${await main.innerText()}`, { cause });
    }
  }

  /** Waits until kubectl shows the value in an object of the namespace `shop`. */
  async finds(object: string, path: string, value: string | RegExp): Promise<void> {
    await eventually(
      `${path} of ${object} is ${value}`,
      async () => {
        const found = await this.cluster.must(["get", "-n", "shop", object, "-o", `jsonpath={${path}}`]);
        return typeof value === "string" ? found === value : value.test(found);
      },
      30_000,
      200,
    );
  }
}

const problem = ({ page }: DashboardUser, text: string) => page.getByRole("listitem").filter({ hasText: text });
const image = ".spec.template.spec.containers[0].image";

export const usabilityTasks: Readonly<Record<string, (person: DashboardUser) => Promise<void>>> = {
  async "see what is wrong, and what to do"(person) {
    await person.sees(/Container payments keeps exiting with code 3.*Read the log/);
  },
  async "read the log of a crashing pod"(person) {
    await person.click(problem(person, "exiting with code 3").getByRole("link", { name: "Logs" }));
    await person.sees("fatal: BANK_URL is not set");
  },
  async "find a pod among all namespaces"(person) {
    await person.open("Pods");
    await person.page.getByRole("searchbox").fill("app=database");
    await person.sees(/^1 of \d+$/);
    await person.page.getByRole("row", { name: /database-0 shop Running 1\/1/ }).waitFor();
  },
  async "search the logs of all pods of a Deployment"(person) {
    // The page reads only the end of each log, so lines from the start of the pods may be too old by now.
    const pods = await person.cluster.must(["get", "pods", "-n", "shop", "-l", "app=web", "-o", "name"]);
    for (const pod of pods.trim().split("\n")) {
      await person.cluster.must(["exec", "-n", "shop", pod, "--", "sh", "-c", "echo reloaded > /proc/1/fd/1"]);
    }
    await person.open("Workloads");
    await person.act("web", "Logs");
    await person.page.getByRole("searchbox").fill("reloaded");
    await person.sees(/^2 lines$/);
  },
  async "open a shell in a container"(person) {
    await person.open("Pods");
    await person.act("database-0", "Terminal");
    await person.sees("/ #");
    await person.page.keyboard.type("echo $((6 * 7)) $HOSTNAME\n");
    await person.sees("42 database-0");
  },
  async "see CPU and memory of a node over time"(person) {
    await person.open("Nodes", "m1");
    await person.page.getByRole("img", { name: /^Memory: [\d.]+ .iB now/ }).waitFor();
  },
  async "follow the Events"(person) {
    await person.open("Events");
    await person.page.getByRole("table", { name: "Events" }).getByRole("link").first().waitFor();
    await person.cluster.must(["create", "job", "-n", "shop", "once", "--from=cronjob/backup"]);
    await person.sees("Job/once");
  },
  async "see the Raft leader"(person) {
    await person.click(person.page.getByText("Advanced", { exact: true }));
    await person.open("Raft members");
    await person.sees("Voters responding: 1 of 1.");
    await person.sees("Leader");
  },
  async "see who may reach the database"(person) {
    await person.open("Network");
    await person.page.getByRole("row", { name: /^web shop 5432 all ports/ }).waitFor();
    await person.page.getByRole("link", { name: /Ingress shop.example.com.*routes to web, payments/ }).waitFor();
  },
  async "read a value of a Secret"(person) {
    await person.open("Secrets", "database");
    await person.press("Show");
    await person.sees("correct-horse");
  },
  async "scale a Deployment"(person) {
    await person.open("Workloads");
    await person.act("web", "Scale");
    await person.page.getByLabel("Replicas").fill("3");
    await person.confirm("Scale");
    await person.sees("3 / 3");
  },
  async "set another image"(person) {
    await person.open("Workloads");
    await person.act("web", "Set image");
    await person.page.getByLabel("Container web").fill("kubun.local/busybox:2");
    await person.confirm("Set image");
    await person.finds("deploy/web", image, "kubun.local/busybox:2");
    await person.finds("deploy/web", ".metadata.annotations.deployment\\.kubernetes\\.io/revision", "2");
  },
  async "roll back"(person) {
    await person.open("Workloads");
    await person.act("web", "Roll back");
    await person.confirm("Roll back");
    await person.finds("deploy/web", image, busyboxImage);
  },
  async "restart a workload"(person) {
    await person.open("Workloads");
    await person.act("database", "Restart");
    await person.confirm("Restart");
    await person.finds("statefulset/database", ".spec.template.metadata.annotations", /restartedAt/);
    await person.cluster.must(["rollout", "status", "-n", "shop", "statefulset/database"]);
  },
  async "edit YAML, and review a diff first"(person) {
    await person.open("ConfigMaps");
    await person.act("settings", "YAML");
    await person.page.locator(".cm-line", { hasText: "currency: EUR" }).click();
    await person.page.keyboard.press("End");
    await person.page.keyboard.type("O");
    await person.press("Review changes");
    await person.page.locator(".cm-deletedChunk", { hasText: "currency: EUR" }).waitFor();
    await person.finds("configmap/settings", ".data.currency", "EUR");
    await person.press("Apply");
    await person.finds("configmap/settings", ".data.currency", "EURO");
  },
  async "create an object from YAML"(person) {
    await person.click(person.page.getByRole("link", { name: "YAML" }));
    await person.page.getByRole("textbox", { name: "YAML" }).focus();
    await person.page.keyboard.insertText(
      "apiVersion: example.com/v1\nkind: Coupon\nmetadata: { name: spring, namespace: shop }\nspec: { percent: 15 }",
    );
    await person.press("Review changes");
    await person.press("Apply");
    await person.page.getByRole("heading", { name: "spring" }).waitFor();
  },
  async "deploy an image under a host name"(person) {
    await person.click(person.page.getByRole("link", { name: "Deploy", exact: true }));
    const fields = { Image: busyboxImage, Port: "8080", "Host name": "blog.example.com", Namespace: "shop" };
    for (const [label, text] of Object.entries(fields))
      await person.page.getByRole("main").getByLabel(label, { exact: true }).fill(text);
    await person.press("Deploy");
    await person.page.getByRole("link", { name: "blog.example.com" }).waitFor();
  },
  async "see the pods at an earlier time"(person) {
    const created = await person.cluster.must([
      "get",
      "-n",
      "shop",
      "deploy/busybox",
      "-o",
      "jsonpath={.metadata.creationTimestamp}",
    ]);
    await person.open("Pods");
    await person.sees(/^busybox-/);
    await person.click(person.page.getByRole("button", { name: "Look back" }));
    // The browser's time zone is UTC. The field rejects zero seconds.
    await person.page
      .getByLabel("Exact time")
      .fill(new Date(Date.parse(created) - 1000).toISOString().slice(0, 19).replace(/:00$/, ""));
    await person.page.getByText(/^busybox-/).waitFor({ state: "detached" });
    await person.sees(/^payments-/);
    await person.page.getByRole("button", { name: "Back to now" }).click();
  },
  async "see why a pod is pending, node by node"(person) {
    await person.click(problem(person, "report").getByRole("link", { name: "Scheduling by node" }));
    await person.page
      .getByRole("listitem")
      .filter({ hasText: /^m1Insufficient memory.*4Ti/ })
      .waitFor();
  },
  async "cordon a node"(person) {
    await person.open("Nodes");
    await person.act("m1", "Cordon");
    await person.finds("node/m1", ".spec.unschedulable", "true");
    await person.page.getByRole("button", { name: "Uncordon" }).click();
    await person.finds("node/m1", ".spec.unschedulable", "");
  },
};
