import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

export const workloadsLesson: Lesson = {
  id: "workloads",
  title: { en: "DaemonSet, StatefulSet and Job", ko: "데몬셋, 스테이트풀셋, 잡" },
  text: {
    en: `
A Deployment suits applications whose replicas are interchangeable and run forever. Three other kinds cover the rest:

- A **DaemonSet** runs one pod on every node, including nodes that are added later. Log collectors work this way.
- A **StatefulSet** gives each pod a stable name and its own volume: \`db-0\`, \`db-1\`. Databases need that.
- A **Job** runs pods until enough of them have completed successfully. A CronJob starts Jobs on a schedule.

The editor has a file for each. When you have applied them, look at the results:

$ kubectl get daemonsets,statefulsets,jobs
$ kubectl get persistentvolumeclaims
$ kubectl logs job/report`,
    ko: `
디플로이먼트는 레플리카가 모두 같고 끝나지 않는 프로그램에 알맞습니다. 나머지는 다음 세 가지가 맡습니다.

- **데몬셋**은 나중에 추가되는 노드까지 포함해 모든 노드에 파드를 하나씩 실행합니다. 로그 수집기가 이렇게 동작합니다.
- **스테이트풀셋**은 파드마다 \`db-0\`, \`db-1\`처럼 변하지 않는 이름과 자기만의 볼륨을 줍니다. 데이터베이스에 필요합니다.
- **잡**은 정해진 수의 파드가 성공적으로 끝날 때까지 파드를 실행합니다. 크론잡은 정해진 시각에 잡을 시작합니다.

편집기에 각각의 파일이 있습니다. 적용한 뒤 결과를 살펴보세요.

$ kubectl get daemonsets,statefulsets,jobs
$ kubectl get persistentvolumeclaims
$ kubectl logs job/report`,
  },
  files: {
    "daemonset.yaml": deployment("collector", { image: "fluent/fluent-bit:4.0" })
      .replace("Deployment", "DaemonSet")
      .replace("  replicas: 1\n", ""),
    "statefulset.yaml": deployment("db", {
      image: "postgres:18",
      more: `
          volumeMounts:
            - name: data
              mountPath: /var/lib/postgresql
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi`,
    }).replace("Deployment", "StatefulSet"),
    "job.yaml": `apiVersion: batch/v1
kind: Job
metadata:
  name: report
spec:
  completions: 1
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: report
          image: busybox
          command: [sh, -c, "sleep 2; echo The report is written."]
`,
  },
  goals: [
    {
      en: "Apply the DaemonSet, and add a fourth node. It gets a pod automatically.",
      ko: "데몬셋을 적용하고 네 번째 노드를 추가하세요. 새 노드에도 파드가 저절로 생깁니다.",
      isMet: async (evidence) =>
        ((await evidence.get(resources.daemonSets, "collector")).status?.numberReady ?? 0) >= 4,
    },
    {
      en: "Run the StatefulSet with three pods.",
      ko: "스테이트풀셋을 파드 세 개로 실행하세요.",
      isMet: async (evidence) => (await evidence.get(resources.statefulSets, "db")).status?.readyReplicas === 3,
    },
    {
      en: "Make the Job complete successfully three times.",
      ko: "잡이 세 번 성공적으로 끝나게 하세요.",
      isMet: async (evidence) => ((await evidence.get(resources.jobs, "report")).status?.succeeded ?? 0) >= 3,
    },
  ],
  hint: {
    en: `
“Add node” is above the picture. The StatefulSet needs \`replicas: 3\`, and the Job \`completions: 3\`.

An existing Job cannot be changed. Delete it first:

$ kubectl delete job report`,
    ko: `
“노드 추가”는 그림 위에 있습니다. 스테이트풀셋에는 \`replicas: 3\`이, 잡에는 \`completions: 3\`이 필요합니다.

이미 만든 잡은 고칠 수 없으니 먼저 삭제하세요.

$ kubectl delete job report`,
  },
};
