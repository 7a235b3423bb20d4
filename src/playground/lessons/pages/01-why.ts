import type { Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments } from "../manifests.ts";

const lonely = `apiVersion: v1
kind: Pod
metadata:
  name: lonely
spec:
  nodeName: node-2
  containers:
    - name: lonely
      image: nginx:1.27
`;

export const introLesson: Lesson = {
  id: "why",
  title: { en: "Why orchestration?", ko: "왜 오케스트레이션인가?" },
  text: {
    en: `
A **container** packages an application with everything it needs, so it runs the same on every machine. One container on one machine is easy. But machines fail, often at night, and then a person has to start everything again elsewhere.

**Kubernetes** does that work for you. It joins machines, called **nodes**, into one **cluster**, and keeps your containers running on them. This is orchestration.

The picture shows three nodes. Each small box is a **pod**, which holds a container. The pods of \`shop\` are managed: Kubernetes knows that you want three of them. The pod \`lonely\` was started once, by hand.

$ kubectl get pods -o wide

Click the command to run it. Then break something, and see which pods come back.

After its node is off, the command still lists \`lonely\` as \`Running\`. That is only the node’s last report. After five minutes, the cluster gives up on the pod, and nothing replaces it.`,
    ko: `
**컨테이너**는 프로그램과 그 프로그램에 필요한 모든 것을 하나로 묶어, 어느 머신에서나 똑같이 실행되게 합니다. 머신 한 대에 컨테이너 하나를 띄우는 일은 쉽습니다. 하지만 머신은 고장 나고, 그것도 주로 한밤중에 고장 납니다. 그러면 사람이 다른 곳에서 모든 것을 다시 띄워야 합니다.

**쿠버네티스**는 이 일을 대신합니다. **노드**라고 부르는 여러 머신을 하나의 **클러스터**로 묶고, 그 위에서 컨테이너가 계속 실행되도록 지킵니다. 이것이 오케스트레이션입니다.

그림에는 노드가 세 대 있습니다. 작은 상자 하나하나가 컨테이너를 담은 **파드**입니다. \`shop\`의 파드는 관리되고 있어서, 세 개가 필요하다는 것을 쿠버네티스가 압니다. \`lonely\` 파드는 손으로 한 번 띄운 것입니다.

$ kubectl get pods -o wide

명령을 누르면 실행됩니다. 그런 다음 고장을 내고, 어떤 파드가 돌아오는지 살펴보세요.

노드를 끈 뒤에도 이 명령은 \`lonely\`를 \`Running\`으로 표시합니다. 노드가 마지막으로 보고한 상태일 뿐입니다. 5분이 지나면 클러스터는 이 파드를 포기하며, 새 파드로 대체하지 않습니다.`,
  },
  setup: joinYamlDocuments(deployment("shop", { replicas: 3 }), lonely),
  goals: [
    {
      en: "Switch off `node-2` with its power button.",
      ko: "전원 버튼을 눌러 `node-2`를 끄세요.",
      isMet: ({ cluster }) => !cluster.node("node-2").isUp,
    },
    {
      en: "Wait until three pods of `shop` run on the other nodes. `lonely` does not come back.",
      ko: "`shop`의 파드 세 개가 다른 노드에서 실행될 때까지 기다리세요. `lonely`는 돌아오지 않습니다.",
      isMet: async (evidence) =>
        !evidence.cluster.node("node-2").isUp && (await evidence.readyPods("shop")).length >= 3,
    },
  ],
  hint: {
    en: `
The cluster first waits a little, because an unresponsive node often comes back. Press “+1 min” to skip ahead.`,
    ko: `
응답이 없던 노드가 곧 돌아오는 일도 많아서, 클러스터는 먼저 조금 기다립니다. “+1분” 버튼을 누르면 시간이 빨리 흐릅니다.`,
  },
};
