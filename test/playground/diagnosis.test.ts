/** `agent status` explains a mistake as soon as the learner asks. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { shopManifest } from "#playground/lessons/manifests.ts";
import { HeadlessLearner } from "./headless.ts";

const probe = "nginx:1.27\n          readinessProbe: { httpGet: { port: 80 }, initialDelaySeconds: 15 }";

const mistakes: [what: string, from: string | RegExp, to: string, diagnosis: RegExp][] = [
  ["targetPort behind an Ingress", "targetPort: 80", "targetPort: 8080", /port 8080, where none.*listens on \S+:80\b/s],
  ["targetPort", /targetPort: 80[^]*/, "targetPort: 8080", /port 8080, where none/],
  ["port name", "targetPort: 80", "targetPort: http", /port named http/],
  ["selector", "selector:\n    app: shop", "selector:\n    app: shp", /no pod has the labels app=shp/],
  ["Ingress port", "number: 80", "number: 8080", /port 8080 of the Service shop/],
  [
    "Ingress Service",
    "        name: shop\n                port",
    "        name: shp\n                port",
    /shp, which/,
  ],
  ["probe port", "nginx:1.27", probe.replace("80", "81"), /readinessProbe.*refused/s],
];

let learner: HeadlessLearner;
beforeAll(async () => {
  learner = await HeadlessLearner.open({ lesson: "pod" });
});
afterAll(() => learner[Symbol.asyncDispose]());

let count = 0;

/** Applies the shop in a new namespace, and asks at once. */
async function statusAfter(from: string | RegExp, to: string): Promise<string> {
  const namespace = `case-${++count}`;
  learner.files["shop.yaml"] = shopManifest.replace("shop.localhost", `${namespace}.localhost`);
  await learner.edit("shop.yaml", from, to);
  await learner.type(`kubectl create namespace ${namespace}; kubectl apply -n ${namespace} -f shop.yaml`);
  return (await learner.run(`agent status -n ${namespace}`)).text.replaceAll(/\s+/g, " ");
}

test.each(mistakes)("a wrong %s is diagnosed", async (_, from, to, diagnosis) => {
  expect(await statusAfter(from, to)).toMatch(diagnosis);
});

test("an application that starts slowly and declares no ports has no problem", async () => {
  expect(await statusAfter("nginx:1.27", probe)).toBe("No problems. ");
});

test("a request through an Ingress with a wrong Service or port does not blame the endpoints", async () => {
  await statusAfter("number: 80", "number: 8080");
  expect(await learner.type(`curl case-${count}.localhost`)).toContain("Service has no such port");
  await statusAfter("name: shop\n                port", "name: shp\n                port");
  expect(await learner.type(`curl case-${count}.localhost`)).toContain("Service does not exist");
});

test("in slow motion, agent status answers without skipping time, and says so", async () => {
  await using slow = await HeadlessLearner.open({ lesson: "pod" });
  await slow.press("slowMotion");
  expect(await slow.type("agent status")).toMatch(/^No problems.\nIn slow motion/);
});
