import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments, ingress, service } from "../manifests.ts";

const reaches = async (evidence: GoalContext, name: string) =>
  (await evidence.page(`http://${name}.example.com`)).includes(`I am ${name}-`);

export const ingressLesson: Lesson = {
  id: "ingress",
  title: { en: "Ingress", ko: "인그레스" },
  text: {
    en: `
Every website wants ports 80 and 443, and a LoadBalancer for each would need many addresses. An **Ingress** lets them share one entry point. Its rules look at the **host** and the **path** of each request, and choose a Service.

An Ingress controller applies the rules. kubun has one on every node. In other clusters you install one first.

The Services \`shop\` and \`blog\` are already running. The file has a rule for the shop.

$ kubectl apply -f ingress.yaml
$ curl http://shop.example.com
$ curl http://blog.example.com

Here every host name resolves to your cluster. Click a rule in the picture to send a request.`,
    ko: `
웹사이트는 모두 80번과 443번 포트를 쓰고 싶어 하고, 사이트마다 LoadBalancer를 두면 주소가 많이 필요합니다. **인그레스**는 입구 하나를 함께 쓰게 해 줍니다. 인그레스의 규칙은 요청의 **호스트**와 **경로**를 보고 서비스를 고릅니다.

규칙을 실행하는 것은 인그레스 컨트롤러라는 프로그램입니다. kubun에는 노드마다 들어 있고, 다른 클러스터에서는 먼저 설치해야 합니다.

\`shop\`과 \`blog\` 서비스는 이미 실행 중입니다. 파일에는 shop을 위한 규칙이 있습니다.

$ kubectl apply -f ingress.yaml
$ curl http://shop.example.com
$ curl http://blog.example.com

여기서는 어떤 호스트 이름이든 여러분의 클러스터로 연결됩니다. 그림에서 규칙을 누르면 요청이 전송됩니다.`,
  },
  setup: joinYamlDocuments(deployment("shop", { replicas: 2 }), service("shop"), deployment("blog"), service("blog")),
  files: {
    "ingress.yaml": ingress("shop", "shop.example.com"),
  },
  goals: [
    {
      en: "Make `shop.example.com` reach the shop.",
      ko: "`shop.example.com`이 shop에 연결되게 하세요.",
      isMet: (evidence) => reaches(evidence, "shop"),
    },
    {
      en: "Add a rule, so that `blog.example.com` reaches the blog. The shop must keep working.",
      ko: "규칙을 추가해 `blog.example.com`이 blog에 연결되게 하세요. shop도 그대로 동작해야 합니다.",
      isMet: async (evidence) => (await reaches(evidence, "blog")) && reaches(evidence, "shop"),
    },
  ],
  hint: {
    en: `
Copy all lines from \`- host:\` to the end, and paste them below. In the copy, change both the host and the Service name.`,
    ko: `
\`- host:\`부터 끝까지 복사해 아래에 붙여 넣으세요. 복사본에서 호스트와 서비스 이름을 모두 바꿉니다.`,
  },
};
