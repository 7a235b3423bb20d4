import { resourceReferences as resources } from "#api/client/index.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments, service } from "../manifests.ts";

const autoscalerOf = (evidence: GoalContext) => evidence.get(resources.horizontalPodAutoscalers, "web");

export const autoscalingLesson: Lesson = {
  id: "autoscaling",
  title: { en: "Autoscaling", ko: "오토스케일링" },
  text: {
    en: `
Traffic goes up and down. A **HorizontalPodAutoscaler** measures how busy the pods are, and sets \`replicas\` for you.

Its target is a percentage of the pods’ CPU request. If they use twice the target, it doubles their number. It scales up quickly and down slowly, so that a short lull does no harm.

The Deployment \`load\` sends ten requests a second to \`web\`. It has no pod yet.

$ kubectl apply -f autoscaler.yaml
$ kubectl scale deployment load --replicas 1
$ kubectl get horizontalpodautoscalers
$ kubectl top pods

Metrics take time to arrive. Press “+1 min”.`,
    ko: `
방문자는 고르게 찾아오지 않습니다. **HorizontalPodAutoscaler**는 파드가 얼마나 바쁜지 재고 \`replicas\`를 대신 조절합니다.

목표는 파드가 요청한 양에 대한 비율입니다. 목표의 두 배를 쓰고 있으면 파드 수를 두 배로 늘립니다. 잠깐 한가해진 것에 속지 않도록, 늘릴 때는 빠르게 줄일 때는 천천히 움직입니다.

\`load\` 디플로이먼트는 \`web\`에 초당 열 번 요청을 보냅니다. 아직은 파드가 없습니다.

$ kubectl apply -f autoscaler.yaml
$ kubectl scale deployment load --replicas 1
$ kubectl get horizontalpodautoscalers
$ kubectl top pods

측정에는 시간이 걸립니다. “+1분”을 누르세요.`,
  },
  setup: joinYamlDocuments(
    deployment("web", { more: "\n          resources: { requests: { cpu: 200m } }" }),
    service("web"),
    deployment("load", {
      replicas: 0,
      image: "busybox",
      more: '\n          command: [sh, -c, "while true; do wget -qO- web > /dev/null; sleep 0.1; done"]',
    }),
  ),
  files: {
    "autoscaler.yaml": `apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: web
  minReplicas: 1
  maxReplicas: 6
  metrics:
    - type: Resource
      resource:
        name: cpu
        target:
          type: Utilization
          averageUtilization: 40
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 30
`,
  },
  goals: [
    {
      en: "Create the autoscaler.",
      ko: "오토스케일러를 만드세요.",
      isMet: autoscalerOf,
    },
    {
      en: "Start the load, and wait until the autoscaler wants at least three pods.",
      ko: "부하를 걸고, 오토스케일러가 파드를 세 개 이상 원할 때까지 기다리세요.",
      async isMet(evidence) {
        const { status } = await autoscalerOf(evidence);
        const utilization = status?.currentMetrics?.[0]?.resource?.current.averageUtilization ?? 0;
        return utilization > 10 && status!.desiredReplicas >= 3 && (await evidence.readyPods("web")).length >= 3;
      },
    },
    {
      en: "Stop the load, and wait until one pod is left.",
      ko: "부하를 멈추고 파드가 하나만 남을 때까지 기다리세요.",
      isMet: async (evidence) =>
        (await evidence.readyPods("load")).length === 0 &&
        (await autoscalerOf(evidence)).status?.desiredReplicas === 1 &&
        evidence.hasRolledOut("web", 1),
    },
  ],
  hint: {
    en: `
Click the first two commands in the lesson, and press “+1 min” once or twice. This command stops the load:

$ kubectl scale deployment load --replicas 0`,
    ko: `
본문의 처음 두 명령을 누르고 “+1분”을 한두 번 누르세요. 부하는 다음 명령으로 멈춥니다.

$ kubectl scale deployment load --replicas 0`,
  },
};
