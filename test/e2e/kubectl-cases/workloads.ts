/** scale, set, rollout, expose, wait, autoscale. */
import { expect } from "bun:test";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";
import { busyboxImage } from "../images.ts";

/** Exits immediately on SIGTERM. PID 1 ignores signals that it does not handle. */
export const idleScript = "trap 'exit 0' TERM; sleep 3600 & wait";

async function deploy(k: Kubectl, name: string, replicas = 1): Promise<void> {
  await k.must([
    "create",
    "deployment",
    name,
    `--image=${busyboxImage}`,
    `--replicas=${replicas}`,
    "--",
    "sh",
    "-c",
    idleScript,
  ]);
  await k.must(`rollout status deployment/${name} --timeout=60s`);
}

export const workloadCases: readonly KubectlCase[] = [
  {
    name: "scale, with and without a precondition",
    async run(k) {
      await deploy(k, "scaled");
      expect(await k.must("scale deploy/scaled --replicas=2")).toBe("deployment.apps/scaled scaled\n");
      expect(await k.fails("scale deploy/scaled --current-replicas=5 --replicas=3")).toContain(
        "Expected replicas to be 5, was 2",
      );
      await k.must("scale deploy scaled --current-replicas=2 --replicas=1 --timeout=30s");
      await k.must("wait deploy/scaled --for=jsonpath={.status.readyReplicas}=1 --timeout=30s");
      const set = await k.must("get rs -l app=scaled -o name");
      await k.must(`scale ${set.trim()} --replicas=1`);
      expect(await k.fails("scale deploy/nobody --replicas=1")).toMatch(/NotFound|no objects passed to scale/);
      await k.must("delete deploy scaled");
    },
  },
  {
    name: "set image, env, resources, serviceaccount, selector",
    async run(k) {
      await k.must(`create deployment set --image=${busyboxImage} --replicas=0`);
      const container = "{.spec.template.spec.containers[0]";
      expect(await k.must("set image deploy/set busybox=other:2")).toBe("deployment.apps/set image updated\n");
      expect(await k.value("deploy set", `${container}.image}`)).toBe("other:2");
      await k.must("set env deploy/set ONE=1 TWO=2");
      await k.must("set env deploy/set ONE-");
      expect(await k.must("set env deploy/set --list")).toContain("TWO=2");
      await k.must("create configmap set --from-literal=FROM=map");
      await k.must("set env deploy/set --from=configmap/set");
      expect(await k.value("deploy set", `${container}.env[*].name}`)).toBe("TWO FROM");
      await k.must("set resources deploy set --limits=cpu=200m,memory=64Mi --requests=cpu=100m");
      expect(await k.value("deploy set", `${container}.resources.limits}`)).toBe('{"cpu":"200m","memory":"64Mi"}');
      await k.must("set serviceaccount deploy set default");
      expect(await k.value("deploy set", "{.spec.template.spec.serviceAccountName}")).toBe("default");
      await k.must("create service clusterip set --tcp=80");
      await k.must("set selector service set app=set,tier=front");
      expect(await k.value("svc set", "{.spec.selector}")).toBe('{"app":"set","tier":"front"}');
    },
  },
  {
    name: "rollout: status, history, undo, pause, resume, restart",
    async run(k) {
      await deploy(k, "rolled");
      await k.must("annotate deploy rolled kubernetes.io/change-cause=first");
      await k.must("set env deploy/rolled VERSION=2");
      await k.must("annotate deploy rolled kubernetes.io/change-cause=second --overwrite");
      expect(await k.must("rollout status deploy/rolled --timeout=60s")).toContain("successfully rolled out");
      expect(await k.must("rollout history deploy/rolled")).toMatch(/REVISION +CHANGE-CAUSE\n1 +first\n2 +second/);
      expect(await k.must("rollout history deploy/rolled --revision=2")).toMatch(/VERSION:\s+2/);
      expect(await k.must("rollout undo deploy/rolled --to-revision=1 --dry-run=server")).toContain("(server dry run)");
      expect(await k.must("rollout undo deploy/rolled --to-revision=1")).toContain("rolled back");
      await k.must("rollout status deploy/rolled --timeout=60s");
      expect(await k.value("deploy rolled", "{.spec.template.spec.containers[0].env}")).toBe("");
      expect(await k.must("rollout pause deploy/rolled")).toContain("paused");
      expect(await k.fails("rollout restart deploy/rolled")).toContain("can't restart paused deployment");
      expect(await k.must("rollout resume deploy/rolled")).toContain("resumed");
      expect(await k.must("rollout restart deploy/rolled")).toContain("restarted");
      await k.must("rollout status deploy/rolled --timeout=60s");
      expect(await k.fails("rollout undo deploy/rolled --to-revision=99")).toContain("revision 99");
      await k.must("delete deploy rolled");
    },
  },
  {
    name: "rollout status ends with an error when the deadline has passed",
    async run(k) {
      await k.must(`create deployment stuck --image=kubun.local/missing:1`);
      await k.must(["patch", "deploy", "stuck", "-p", '{"spec":{"progressDeadlineSeconds":1,"minReadySeconds":0}}']);
      expect(await k.fails("rollout status deploy/stuck --timeout=60s")).toContain("exceeded its progress deadline");
      await k.must("delete deploy stuck");
    },
  },
  {
    name: "expose a deployment, a pod, a service",
    async run(k) {
      await k.must(`create deployment exposed --image=${busyboxImage} --replicas=0 --port=80`);
      expect(await k.must("expose deploy exposed")).toBe("service/exposed exposed\n");
      await k.must("expose deploy exposed --name=exposed-node --type=NodePort --port=80 --target-port=8080");
      expect(await k.value("svc exposed-node", "{.spec.type} {.spec.ports[0].targetPort}")).toBe("NodePort 8080");
      await k.must("expose service exposed --name=exposed-again --port=81 --target-port=80");
      expect(await k.value("svc exposed-again", "{.spec.selector}")).toBe('{"app":"exposed"}');
      await k.must(`run exposed-pod --image=${busyboxImage} --port=80 --expose --dry-run=server`);
      expect(await k.fails("expose deploy exposed --port=80")).toContain("AlreadyExists");
      expect(await k.fails("expose deploy exposed --name=none --port=99999")).toContain("must be between 1 and 65535");
    },
  },
  {
    name: "wait for conditions, values, deletion",
    differs: true,
    async run(k) {
      await deploy(k, "awaited");
      expect(await k.must("wait deploy/awaited --for=condition=Available --timeout=30s")).toContain("condition met");
      await k.must("wait pod -l app=awaited --for=condition=Ready --timeout=30s");
      await k.must("wait deploy/awaited --for=jsonpath={.status.readyReplicas}=1 --timeout=30s");
      expect(await k.fails("wait deploy/awaited --for=condition=Nonsense --timeout=1s")).toContain("timed out waiting");
      expect(await k.fails("wait deploy/nobody --for=condition=Available --timeout=5s")).toContain("not found");
      await using waiting = k.start("wait deploy/awaited --for=delete --timeout=30s");
      await k.must("delete deploy awaited");
      expect(await waiting.ended()).toBe(0);
    },
  },
  {
    name: "wait --for=create",
    since: 31,
    async run(k) {
      await using waiting = k.start("wait cm/later --for=create --timeout=30s");
      await k.must("create configmap later");
      expect(await waiting.ended()).toBe(0);
    },
  },
  {
    name: "kinds that do not exist give an error",
    async run(k) {
      expect(await k.fails("get widgets")).toContain(`the server doesn't have a resource type "widgets"`);
    },
  },
];
