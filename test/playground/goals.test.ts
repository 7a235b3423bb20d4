/** A step is ticked only when it was done, even if something else leads to a similar state. */
import { expect, test } from "bun:test";
import { lessons } from "#playground/lessons/index.ts";
import { HeadlessLearner } from "./headless.ts";

type Shortcut = [lesson: string, what: string, metCount: number, act: (learner: HeadlessLearner) => Promise<unknown>];

const withClaim = "persistentVolumeClaim: { claimName: notes }";

const shortcuts: readonly Shortcut[] = [
  [
    "replicaset",
    "a new label is no deletion",
    1,
    async (learner) => {
      await learner.submit("replicaset.yaml");
      await learner.reach(1);
      await learner.type("kubectl label $(kubectl get pods -o name | head -n 1) app=sick --overwrite");
    },
  ],
  [
    "service",
    "a LoadBalancer is no NodePort",
    1,
    async (learner) => {
      await learner.edit("service.yaml", "website", "web");
      await learner.edit("service.yaml", "ClusterIP", "LoadBalancer");
      await learner.edit("service.yaml", "targetPort: 80", "targetPort: 80\n      nodePort: 30080");
      await learner.submit("service.yaml");
    },
  ],
  [
    "volumes",
    "a claim next to the emptyDir does not replace it",
    0,
    async (learner) => {
      await learner.edit("notes.yaml", "emptyDir: {}", `emptyDir: {}\n        - name: other\n          ${withClaim}`);
      await learner.submit("notes.yaml");
    },
  ],
  [
    "volumes",
    "a rollout is no deletion",
    2,
    async (learner) => {
      await learner.edit("notes.yaml", "emptyDir: {}", withClaim);
      await learner.type("kubectl apply -f notes.yaml; kubectl rollout status deployment/notes");
      await learner.type("kubectl exec deployment/notes -- sh -c 'echo a > /usr/share/nginx/html/index.html'");
      await learner.reach(2);
      await learner.type("kubectl rollout restart deployment/notes");
    },
  ],
  [
    "autoscaling",
    "a lower maximum does not stop the load",
    2,
    async (learner) => {
      await learner.type("kubectl apply -f autoscaler.yaml; kubectl scale deployment load --replicas 1");
      await learner.reach(2, true);
      await learner.edit("autoscaler.yaml", "maxReplicas: 6", "maxReplicas: 1");
      await learner.submit("autoscaler.yaml");
    },
  ],
  [
    "leader",
    "scaling before the leader is off does not count",
    1,
    async (learner) => {
      await learner.type("kubectl scale deployment web --replicas 5");
      await learner.pressPower(await learner.leader());
    },
  ],
  [
    "api",
    "kubectl is no POST by hand",
    0,
    async (learner) => {
      await learner.edit("web.yaml", "v1", "apps/v1");
      await learner.submit("web.yaml");
    },
  ],
  [
    "controller",
    "scaling by hand does not fix the controller",
    1,
    async (learner) => {
      await learner.type("node controller.js; kubectl apply -f website.yaml");
      await learner.reach(1);
      await learner.type("kubectl scale deployment blog --replicas 3");
    },
  ],
];

test.each(shortcuts)("in the lesson %s, %s", async (lesson, _, metCount, act) => {
  await using learner = await HeadlessLearner.open({ lesson });
  await act(learner);
  await learner.stayAt(metCount);
});

test("stepping to a container's start does not count while the pod is not running yet", async () => {
  await using learner = await HeadlessLearner.open({ lesson: "parts" });
  await learner.edit("hello.yaml", "nginx:1.27", "busybox\n          command: [sleep, infinity]");
  await learner.edit("hello.yaml", "    spec:", "    spec:\n      initContainers: [{ name: a, image: nginx }]");
  await learner.press("slowMotion");
  await Promise.all([learner.submit("hello.yaml"), learner.stepToStart()]);
  await learner.press("slowMotion");
  await learner.stayAt(0);
});

/** The goals that a hint's commands meet by themselves. */
const metByHint: Readonly<Record<string, number>> = { scheduling: 1 };

const hints = lessons
  .map(({ id, hint }) => [id, hint?.en.match(/(?<=^\$ |`)kubectl [^`\n]+/gm) ?? []] as const)
  .filter(([, commands]) => commands.length > 0);

test.each(hints)("the commands in the hint of the lesson %s tick only their own step", async (lesson, commands) => {
  await using learner = await HeadlessLearner.open({ lesson });
  for (const command of commands) await learner.run(command);
  await learner.press("skipMinute");
  expect(learner.metCount).toBe(metByHint[lesson] ?? 0);
});
