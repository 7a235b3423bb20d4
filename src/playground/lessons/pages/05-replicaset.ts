import { controllerOf } from "#api/index.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

async function managedPods(evidence: GoalContext): Promise<string[]> {
  const pods = await evidence.readyPods("web");
  return pods.filter((pod) => controllerOf(pod)?.kind === "ReplicaSet").map(({ metadata }) => metadata.name);
}

export const replicaSetLesson: Lesson = {
  id: "replicaset",
  title: { en: "ReplicaSet", ko: "레플리카셋" },
  text: {
    en: `
A pod that is deleted is gone. A **ReplicaSet** keeps a set number of identical pods running: it counts them, and creates new ones from its **template** when some are missing.

It finds its pods by their **labels**. A label is a name with a value, such as \`app: web\`. The ReplicaSet’s **selector** says which labels to count.

$ kubectl apply -f replicaset.yaml
$ kubectl get pods --show-labels

A pod that loses the label still runs, but it no longer counts. You can use this to isolate a misbehaving pod and debug it.`,
    ko: `
삭제된 파드는 그대로 사라집니다. **레플리카셋**은 같은 파드를 정해진 수만큼 유지합니다. 파드를 세어 보고, 모자라면 **템플릿**으로 새 파드를 만듭니다.

레플리카셋은 **레이블**로 자기 파드를 알아봅니다. 레이블은 \`app: web\`처럼 이름과 값의 쌍입니다. 어떤 레이블을 셀지는 **셀렉터**가 정합니다.

$ kubectl apply -f replicaset.yaml
$ kubectl get pods --show-labels

레이블을 잃은 파드는 계속 실행되지만 더는 세어지지 않습니다. 문제가 있는 파드를 따로 떼어 살펴볼 때 이 방법을 씁니다.`,
  },
  files: {
    "replicaset.yaml": deployment("web", { replicas: 3 }).replace("Deployment", "ReplicaSet"),
  },
  goals: [
    {
      en: "Create the ReplicaSet, so that three pods run.",
      ko: "레플리카셋을 만들어 파드 세 개를 실행하세요.",
      isMet: async (evidence) => (await managedPods(evidence)).length === 3,
    },
    {
      en: "Click a pod in the picture to delete it. A new one takes its place.",
      ko: "그림에서 파드 하나를 눌러 삭제하세요. 새 파드가 그 자리를 채웁니다.",
      async isMet(evidence) {
        const names = await managedPods(evidence);
        const deleted = evidence.history.targetsOf("delete").filter((target) => target.startsWith("pods/web-"));
        return names.length === 3 && deleted.length > 0 && !names.some((name) => deleted.includes(`pods/${name}`));
      },
    },
    {
      en: "Change one pod’s `app` label to `sick`. Then four pods run.",
      ko: "파드 하나의 `app` 레이블을 `sick`으로 바꾸세요. 그러면 파드가 네 개가 됩니다.",
      isMet: async (evidence) =>
        (await evidence.readyPods("sick")).length > 0 && (await managedPods(evidence)).length === 3,
    },
  ],
  hint: {
    en: `
Pick a name from \`kubectl get pods\`, and run \`kubectl label pod NAME app=sick --overwrite\`.`,
    ko: `
\`kubectl get pods\`에서 이름을 하나 골라 \`kubectl label pod NAME app=sick --overwrite\`를 실행하세요.`,
  },
};
