import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

export const schedulingLesson: Lesson = {
  id: "scheduling",
  title: { en: "Scheduling", ko: "스케줄링" },
  text: {
    en: `
The scheduler first filters out the nodes where a pod cannot run, and then picks the best of the rest. You can steer it in two ways.

Nodes have labels, too. A **nodeSelector** allows only the nodes with a certain label, such as those with a fast disk.

A **request** reserves CPU and memory for a container. A pod fits only where that much is still free. \`500m\` means half a CPU. Each node here has four.

If no node fits, the pod stays **Pending**, and its events say why.

$ kubectl apply -f database.yaml
$ kubectl describe pods -l app=database
$ kubectl get nodes --show-labels`,
    ko: `
스케줄러는 먼저 파드를 실행할 수 없는 노드를 걸러 내고, 남은 노드 가운데 가장 알맞은 곳을 고릅니다. 이 선택은 두 가지 방법으로 조절합니다.

노드에도 레이블이 있습니다. **nodeSelector**는 빠른 디스크가 있는 노드처럼 특정 레이블이 붙은 노드만 허용합니다.

**요청**(request)은 컨테이너가 쓸 CPU와 메모리를 예약합니다. 파드는 그만큼 여유가 있는 노드에만 들어갑니다. \`500m\`은 CPU 반 개입니다. 이곳의 노드에는 CPU가 네 개씩 있습니다.

맞는 노드가 없으면 파드는 **Pending** 상태로 남고, 이유는 이벤트에 나옵니다.

$ kubectl apply -f database.yaml
$ kubectl describe pods -l app=database
$ kubectl get nodes --show-labels`,
  },
  files: {
    "database.yaml": deployment("database", {
      image: "postgres:18",
      more: `
          resources:
            requests:
              cpu: 6
              memory: 1Gi
      nodeSelector:
        disk: ssd`,
    }),
  },
  goals: [
    {
      en: "Only `node-3` has a fast disk. Give it the label `disk=ssd`.",
      ko: "빠른 디스크는 `node-3`에만 있습니다. 이 노드에 `disk=ssd` 레이블을 붙이세요.",
      isMet: async (evidence) => (await evidence.get(resources.nodes, "node-3")).metadata.labels?.["disk"] === "ssd",
    },
    {
      en: "Make the database run there. Keep its nodeSelector, and request no more CPU than a node has.",
      ko: "데이터베이스를 그 노드에서 실행하세요. nodeSelector는 그대로 두고, CPU는 노드에 있는 만큼만 요청합니다.",
      isMet: async (evidence) =>
        (await evidence.readyPods("database")).some(
          ({ spec }) =>
            spec?.nodeName === "node-3" &&
            spec.nodeSelector?.["disk"] &&
            spec.containers[0]?.resources?.requests?.["cpu"],
        ),
    },
  ],
  hint: {
    en: `
Run \`kubectl label node node-3 disk=ssd\`. No node has six CPUs, so change the request to \`cpu: 2\` and apply the file.`,
    ko: `
\`kubectl label node node-3 disk=ssd\`를 실행하세요. CPU가 여섯 개인 노드는 없으므로 \`cpu: 2\`로 고치고 적용합니다.`,
  },
};
