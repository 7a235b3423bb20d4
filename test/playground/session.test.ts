import { expect, test } from "bun:test";
import { resources, startCluster } from "#cmd/library/node.ts";
import { pruneEvents } from "#playground/engine/tab-limits.ts";
import { playgroundLimits } from "#playground/scenario.ts";
import { describeClusterMessage, texts } from "#playground/texts.ts";
import { eventually, until } from "../support/eventually.ts";
import { HeadlessLearner } from "./headless.ts";

test("the terminal runs outside the cluster, and prints hints for common mistakes", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "real-cluster" });
  await learner.type("kubectl rollout status deployment/shop");
  expect(await learner.type("curl shop.localhost")).toContain("I am shop-");
  const mistakes = {
    "curl shop": "kubectl exec POD -- curl",
    "kubectl apply -f none.yaml": "does not exist",
    "kubectl apply -f https://example.com/a.yaml": "paste the file",
    "kubectl edit deployment/shop": "kubectl apply -f FILE",
    "curl localhost:8001/version": "kubectl proxy",
    "kubectl gett pods": "Did you mean get",
    "kubectl exec deployment/shop -- vi": "not found",
    "echo a > ../b": "plain file name",
  };
  for (const [line, advice] of Object.entries(mistakes)) await expect(learner.type(line)).rejects.toThrow(advice);
  await learner.pressPower("node-1");
  expect((await learner.run("kubectl get pods")).text).toContain("switch on a control plane node");
});

test("the terminal redirects output to files, computes ages from the cluster clock, and can interrupt a watch", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "config" });
  await learner.type("kubectl get configmap page -o yaml > page.yaml");
  expect(learner.files["page.yaml"]).toContain("Closed");
  for (let minute = 0; minute < 3; minute++) await learner.press("skipMinute");
  expect(await learner.type("kubectl get deployments")).toMatch(/web .* 3m/);
  expect(await learner.type("kubectl exec deployment/web -- ls /usr/share/nginx/html")).toBe("index.html\n");
  const watch = learner.run("kubectl get pods --watch");
  await until(() => learner.output.includes("Running"));
  await learner.session.act({ type: "interrupt" });
  expect((await watch).code).toBe(130);
});

test("the per-tab pod limit is enforced and reported in an Event", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "real-cluster" });
  await learner.type("kubectl cordon node-1 node-2 node-3; kubectl scale deployment shop --replicas 100000");
  const isLimited = async () => (await learner.type("kubectl get replicasets -o yaml")).includes("is limited to");
  await eventually("the limit is reached", isLimited, 300_000);
  await learner.press("skipMinute");
  expect((await learner.type("kubectl get pods --no-headers")).split("\n").length).toBeLessThan(
    1.1 * playgroundLimits.pods,
  );
});

test("only the newest Events are kept", async () => {
  await using cluster = await startCluster({ paused: true });
  const { client } = cluster;
  await client.raw("/api/v1/namespaces/default/events", { method: "DELETE" });
  const names = Array.from({ length: playgroundLimits.events + 5 }, (_, at) => `event-${1000 + at}`);
  for (const name of names)
    await client.create(resources.events, {
      metadata: { namespace: "default", name },
      involvedObject: { namespace: "default" },
    });
  await pruneEvents(client);
  expect((await client.list(resources.events)).items.map(({ metadata }) => metadata.name)).toEqual(names.slice(5));
});

test("a script that floods the cluster is stopped", async () => {
  await using learner = await HeadlessLearner.open({
    lesson: "pod",
    files: { "a.js": "for (let i = 0; i < 5000; i++) console.log(i)" },
  });
  await learner.submit("a.js");
  await until(() => learner.script === undefined);
  expect(learner.output).toContain("was stopped");
});

test.each(["volumes", "config", "rbac", "workloads", "controller", "service"])(
  "a new cluster accepts all shared objects of the lesson %s",
  async (lesson) => {
    await using first = await HeadlessLearner.open({ lesson });
    await first.type("kubectl apply -f .; kubectl label node node-2 a=b");
    await first.press("skipMinute");
    const shared = await first.session.share();
    await using second = await HeadlessLearner.open({ lesson, ...shared });
    expect(second.output.replace(/^Warning: .*\n/gm, "")).toBe("");
    const namesOf = ({ objects }: typeof shared) =>
      objects!.map((each) =>
        JSON.stringify(each)
          .match(/"(kind|name)":"[^"]*"/g)!
          .sort(),
      );
    expect(namesOf(await second.session.share())).toEqual(namesOf(shared));
    expect(shared.objects!.length).toBeWithin(2, 8);
  },
);

test("slow motion names each state of a new pod, and the node that the scheduler chose", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "parts" });
  await learner.type("kubectl cordon node-1 node-2");
  await learner.press("slowMotion");
  const applied = learner.type("kubectl run web --image nginx");
  const story = () => learner.steps.passed.map(({ message }) => describeClusterMessage(message, texts.en)).join("\n");
  while (!story().includes("1/1")) {
    await until(() => learner.steps.current !== undefined);
    await learner.session.act({ type: "step" });
  }
  await applied;
  expect(story()).toMatch(/requested.*I have chosen node-3.*assigned to node-3.*being created.*running, 1\/1 ready/s);
});

test("agent status reports the cluster's problems", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "pod" });
  expect(await learner.type("agent status")).toBe("No problems.\n");
  await learner.submit("pod.yaml");
  await learner.press("skipMinute");
  await expect(learner.type("agent status")).rejects.toThrow(/Pod default\/web.*nginx:9\.99.*To do/s);
  expect(await learner.type("agent status -n kube-system")).toBe("No problems.\n");
  await expect(learner.type("agent status --history")).rejects.toThrow("supports only");
  await learner.pressPower("node-1");
  await expect(learner.type("agent status")).rejects.toThrow("switch on a control plane node");
});

test("curl prints each event of a watch until it is interrupted", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "why" });
  const watch = learner.run("kubectl proxy; curl 'localhost:8001/api/v1/pods?watch=true'");
  await until(() => learner.output.includes('"ADDED"'));
  await learner.session.act({ type: "interrupt" });
  expect((await watch).code).toBe(130);
});

test("a click on a NodePort Service uses a node that is on", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "leader" });
  await learner.type("kubectl expose deployment web --port 80 --type NodePort");
  await until(() => learner.picture.services.length > 0);
  await learner.pressPower("node-1");
  await learner.press("skipMinute");
  expect(await learner.session.act({ type: "visit", url: learner.picture.services[0]!.url! })).toContain("I am web-");
});

test("a deleted pod does not pass through Error", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "service" });
  await learner.press("skipMinute");
  const watch = learner.run("kubectl get pods -l app=web --watch");
  await until(() => learner.output.includes("Running"));
  await learner.deletePod("web-");
  await until(() => /Error|Completed/.test(learner.output));
  await learner.session.act({ type: "interrupt" });
  expect((await watch).text).not.toContain("Error");

  await learner.press("slowMotion");
  const deleted = learner.deletePod("client-");
  while (!learner.steps.passed.some(({ message }) => message.verb === "remove")) {
    await until(() => learner.steps.current !== undefined);
    expect(describeClusterMessage(learner.steps.current!.message, texts.en)).not.toContain("Error");
    await learner.session.act({ type: "step" });
  }
  await learner.press("slowMotion");
  await deleted;
});

test("help describes each command of the terminal, in the learner's language", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "free-play" });
  const english = await learner.type("help");
  expect(english).toMatch(/^agent status +\w.*problems/m);
  learner.output = "";
  await learner.session.run("help", {}, "ko");
  expect(
    learner.output
      .trim()
      .split("\n")
      .filter((line) => !/[가-힣]/.test(line)),
  ).toEqual([]);
  expect(learner.output.split("\n")).toHaveLength(english.split("\n").length);
});
