/** What fails on a real cluster fails in the playground too, or the playground says that it cannot know. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Container } from "#api/types/core.v1.ts";
import { HeadlessLearner } from "./headless.ts";

const echo = "ghcr.io/subicura/echo:v1";
const get = (path: string, port: number) => ({ httpGet: { path, port }, periodSeconds: 2, failureThreshold: 1 });
const exec = (line: string) => ({ exec: { command: line.split(" ") } });

const ready = /1\/1 +Running +0/;
const unready = /0\/1 +Running +0/;
const crashing = /CrashLoopBackOff|Error/;
const unpulled = /ImagePull/;

const cases: [name: string, container: Partial<Container>, row: RegExp][] = [
  ["name-typo", { image: "ngnix" }, unpulled],
  ["version-typo", { image: "nginx:1.91" }, unpulled],
  ["tag-typo", { image: "docker.io/library/redis:lastest" }, unpulled],
  ["variant-typo", { image: "nginx:1.27-alpin" }, unpulled],
  ["full-name", { image: "docker.io/library/nginx:1.14.2-alpine" }, ready],
  ["liveness-port", { image: echo, livenessProbe: get("/not/exist", 8080) }, crashing],
  ["readiness-port", { image: echo, readinessProbe: get("/not/exist", 8080) }, unready],
  ["right-port", { image: echo, readinessProbe: get("/", 3000) }, ready],
  ["wrong-path", { image: "httpd:2.4", readinessProbe: get("/healthz", 80) }, unready],
  ["wrong-tcp", { image: "redis", readinessProbe: { tcpSocket: { port: 6380 } } }, unready],
  ["right-tcp", { image: "redis:7", readinessProbe: { tcpSocket: { port: 6379 } } }, ready],
  ["right-client", { image: "redis:7", readinessProbe: exec("redis-cli ping") }, ready],
  ["wrong-client", { image: "redis:7", readinessProbe: exec("rediscli ping") }, unready],
  ["wrong-ls", { image: "nginx", readinessProbe: exec("ls /tmp/ready") }, unready],
  ["right-ls", { image: "nginx", readinessProbe: exec("ls /tmp") }, ready],
  ["right-cat", { image: "nginx", readinessProbe: exec("cat /usr/share/nginx/html/index.html") }, ready],
  ["wrong-curl", { image: "nginx", readinessProbe: exec("curl -sf localhost/healthz") }, unready],
  ["wrong-command", { image: "nginx", command: ["ngnix"] }, crashing],
  ["no-server", { image: "nginx", command: ["sleep", "3600"], readinessProbe: get("/", 80) }, unready],
  [
    "read-only",
    { image: "nginx", securityContext: { readOnlyRootFilesystem: true }, readinessProbe: get("/", 80) },
    ready,
  ],
  [
    "removed-file",
    {
      image: "registry.k8s.io/busybox:1.27.2",
      args: ["sh", "-c", "touch /tmp/ok; sleep 5; rm -f /tmp/ok; sleep 600"],
      readinessProbe: exec("cat /tmp/ok"),
    },
    unready,
  ],
  ["unknown", { image: "example.com/shop:1", readinessProbe: get("/", 1) }, ready],
];

let learner: HeadlessLearner;
let pods: readonly string[];

beforeAll(async () => {
  const documents = cases.map(([name, container]) =>
    JSON.stringify({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name },
      spec: { containers: [{ name, ...container }] },
    }),
  );
  learner = await HeadlessLearner.open({ lesson: "pod", files: { "pods.yaml": `---\n${documents.join("\n---\n")}` } });
  await learner.submit("pods.yaml");
  await learner.press("skipMinute");
  await learner.press("skipMinute");
  pods = (await learner.type("kubectl get pods")).split("\n");
});
afterAll(() => learner[Symbol.asyncDispose]());

test.each(cases)("the pod %s has the expected status", (name, _, row) => {
  expect(pods.find((line) => line.startsWith(`${name} `))).toMatch(row);
});

test("the terminal warns once about each image that is not fully simulated", () => {
  const images = [...learner.output.matchAll(/^Warning: .*?"(.*?)"/gm)].map(([, image]) => image);
  expect(images).toEqual(["redis", "redis:7", "example.com/shop:1"]);
});
