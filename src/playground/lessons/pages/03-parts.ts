import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

export const controlPlaneLesson: Lesson = {
  id: "parts",
  title: { en: "Control plane and nodes", ko: "컨트롤 플레인과 노드" },
  text: {
    en: `
No part of Kubernetes gives orders to another. Each watches the desired state, and does its own small job. The **control plane**, which older courses call the “Master”, has four parts:

- The **API server** is the front door. Every other part talks to it, and so do you.
- The **store** holds every object. In most clusters, this is etcd.
- The **controllers** notice what is missing, and create it.
- The **scheduler** chooses a node for each new pod.

Every node has a **kubelet**, which starts the containers of its pods, and a **proxy**, which forwards requests to pods. Here the control plane runs on one of the nodes.

In slow motion, each real message between these parts waits for you. Watch the pod’s state change: it is requested, then assigned to a node, and finally running.

$ kubectl apply -f hello.yaml`,
    ko: `
쿠버네티스의 컴포넌트는 서로에게 명령하지 않습니다. 저마다 원하는 상태를 지켜보며 자기 몫의 작은 일만 합니다. 예전 자료에서 “마스터(Master)”라고 부르는 **컨트롤 플레인**은 네 부분으로 이루어집니다.

- **API 서버**는 하나뿐인 출입문입니다. 다른 컴포넌트도, 여러분도 이곳과 대화합니다.
- **저장소**는 모든 오브젝트를 기억합니다. 대부분의 클러스터에서는 etcd가 이 일을 합니다.
- **컨트롤러**는 빠진 것을 알아채고 만들어 냅니다.
- **스케줄러**는 새 파드를 실행할 노드를 고릅니다.

모든 노드에는 파드의 컨테이너를 시작하는 **kubelet**과, 요청을 파드로 전달하는 **프록시**가 있습니다. 여기서는 컨트롤 플레인이 노드 중 하나에서 실행됩니다.

슬로 모션에서는 컴포넌트 사이를 오가는 실제 메시지가 하나씩 여러분을 기다립니다. 파드의 상태가 생성 요청, 노드 할당, 실행 중으로 바뀌는 것을 지켜보세요.

$ kubectl apply -f hello.yaml`,
  },
  files: {
    "hello.yaml": deployment("hello"),
  },
  goals: [
    {
      en: "Switch on “Slow motion”, apply `hello.yaml`, and press “Next” until the pod is running.",
      ko: "“슬로 모션”을 켜고 `hello.yaml`을 적용한 뒤, 파드가 실행될 때까지 “다음”을 누르세요.",
      async isMet(evidence) {
        const watched = evidence.history.targetsOf("start");
        return (await evidence.readyPods("hello")).some(({ metadata }) => watched.includes(`pods/${metadata.name}`));
      },
    },
    {
      en: "Which part chose the node? Switch off slow motion, and answer with `kubectl label deployment hello chosen-by=PART`. Replace PART with `controller`, `scheduler` or `kubelet`.",
      ko: "노드를 고른 것은 누구였나요? 슬로 모션을 끄고 `kubectl label deployment hello chosen-by=PART`로 답하세요. PART 자리에는 `controller`, `scheduler`, `kubelet` 중 하나를 적습니다.",
      isMet: async (evidence) =>
        (await evidence.get(resources.deployments, "hello")).metadata.labels?.["chosen-by"] === "scheduler",
    },
  ],
  hint: {
    en: `
Look for the message that creates a binding. To change an answer, add \`--overwrite\` to the command.

If the pod is already running, delete it in slow motion, and watch its replacement start.`,
    ko: `
바인딩을 만드는 메시지를 찾아보세요. 답을 바꾸려면 명령에 \`--overwrite\`를 덧붙입니다.

파드가 이미 실행 중이라면 슬로 모션에서 그 파드를 삭제하고, 새 파드가 시작되는 과정을 보세요.`,
  },
};
