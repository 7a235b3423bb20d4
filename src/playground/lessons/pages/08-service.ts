import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments, service } from "../manifests.ts";

export const serviceLesson: Lesson = {
  id: "service",
  title: { en: "Service", ko: "서비스" },
  text: {
    en: `
Pods come and go, and each new one has a new address. A **Service** is one stable address. It spreads requests over the ready pods that match its selector. Its type says who can reach it:

- **ClusterIP**: only pods inside the cluster.
- **NodePort**: also external clients, on a high port on every node.
- **LoadBalancer**: also external clients, at an external address and a port of your choice.

The terminal is a computer outside the cluster. The pod \`client\` is inside. The first \`curl\` works after the first step of the task, and the second after the second.

$ kubectl apply -f service.yaml
$ kubectl exec deployment/client -- curl web
$ curl node-2:30080
$ kubectl get services

Click the Service in the picture a few times, and see which pod answers.`,
    ko: `
파드는 생겼다 사라지고, 새 파드는 주소도 새로 받습니다. **서비스**는 바뀌지 않는 하나의 주소입니다. 셀렉터에 맞고 준비된 파드에 요청을 나누어 줍니다. 누가 접근할 수 있는지는 타입이 정합니다.

- **ClusterIP**: 클러스터 안의 파드만 접근합니다.
- **NodePort**: 모든 노드의 높은 번호 포트로 밖에서도 접근합니다.
- **LoadBalancer**: 외부 주소와 원하는 포트로 밖에서도 접근합니다.

터미널은 클러스터 밖의 컴퓨터이고, \`client\` 파드는 안에 있습니다. 첫 번째 \`curl\`은 과제의 첫 단계를, 두 번째는 둘째 단계를 마치면 동작합니다.

$ kubectl apply -f service.yaml
$ kubectl exec deployment/client -- curl web
$ curl node-2:30080
$ kubectl get services

그림에서 서비스를 몇 번 눌러, 어느 파드가 응답하는지 보세요.`,
  },
  setup: joinYamlDocuments(
    deployment("web", { replicas: 3 }),
    deployment("client", { image: "busybox", more: "\n          command: [sleep, infinity]" }),
  ),
  files: {
    "service.yaml": service("web", { app: "website" }),
  },
  goals: [
    {
      en: "Create the Service `web`, and fix its selector so that it finds the pods.",
      ko: "`web` 서비스를 만들고, 파드를 찾도록 셀렉터를 고치세요.",
      async isMet(evidence) {
        const { spec } = await evidence.get(resources.services, "web");
        return evidence.page(`http://web:${spec?.ports?.[0]?.port}`);
      },
    },
    {
      en: "Make it a NodePort on port 30080.",
      ko: "30080 포트를 쓰는 NodePort로 바꾸세요.",
      isMet: async (evidence) =>
        (await evidence.get(resources.services, "web")).spec?.type === "NodePort" &&
        evidence.page("http://node-2:30080"),
    },
    {
      en: "Make it a LoadBalancer on port 8080.",
      ko: "8080 포트를 쓰는 LoadBalancer로 바꾸세요.",
      async isMet(evidence) {
        const address = (await evidence.get(resources.services, "web")).status?.loadBalancer?.ingress?.[0]?.ip;
        return address && evidence.page(`http://${address}:8080`);
      },
    },
  ],
  hint: {
    en: `
- The pods have the label \`app: web\`.
- Set \`type: NodePort\`, and add \`nodePort: 30080\` below \`targetPort\`, with the same indentation.
- Set \`type: LoadBalancer\` and \`port: 8080\`. Apply the file after each change.`,
    ko: `
- 파드의 레이블은 \`app: web\`입니다.
- \`type: NodePort\`로 고치고, \`targetPort\` 아래에 같은 들여쓰기로 \`nodePort: 30080\`을 추가합니다.
- \`type: LoadBalancer\`와 \`port: 8080\`으로 고칩니다. 고칠 때마다 파일을 적용하세요.`,
  },
};
