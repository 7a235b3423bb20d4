import type { Pod } from "#api/types/core.v1.ts";
import type { Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments, namespace, service } from "../manifests.ts";

const client = deployment("client", {
  image: "busybox",
  more: `
          command: [sh, -c, "while true; do wget -qO- $API_URL; sleep 2; done"]
          env:
            - name: API_URL
              value: http://api`,
});

export const dnsLesson: Lesson = {
  id: "dns",
  title: { en: "DNS", ko: "DNS" },
  text: {
    en: `
Applications do not need to know the IP addresses of Services. The cluster has its own **DNS**, in which each Service has a name:

\`SERVICE.NAMESPACE.svc.cluster.local\`

A **namespace** is like a directory for objects. Yours is \`default\`. Within one namespace, the Service name is enough. From another namespace, use \`SERVICE.NAMESPACE\`.

The \`client\` application cannot find the Service \`api\`. Where is it?

$ kubectl logs deployment/client --tail 3
$ kubectl get services --all-namespaces
$ kubectl exec deployment/client -- nslookup api`,
    ko: `
애플리케이션은 서비스의 IP 주소를 알 필요가 없습니다. 클러스터에는 자체 **DNS**가 있고, 서비스마다 다음과 같은 이름이 붙습니다.

\`서비스.네임스페이스.svc.cluster.local\`

**네임스페이스**는 오브젝트를 담는 폴더와 같습니다. 지금 쓰는 네임스페이스는 \`default\`입니다. 같은 네임스페이스 안에서는 서비스 이름만으로 충분하고, 다른 네임스페이스에서는 \`서비스.네임스페이스\`라고 씁니다.

\`client\` 프로그램이 \`api\` 서비스를 찾지 못하고 있습니다. 서비스는 어디에 있을까요?

$ kubectl logs deployment/client --tail 3
$ kubectl get services --all-namespaces
$ kubectl exec deployment/client -- nslookup api`,
  },
  setup: joinYamlDocuments(
    namespace("backend"),
    deployment("api", { namespace: "backend" }),
    service("api", { namespace: "backend" }),
    client,
  ),
  files: {
    "client.yaml": client,
  },
  goals: [
    {
      en: "Change `API_URL` in `client.yaml`, so that the client gets responses. Use a name, not an IP address.",
      ko: "클라이언트가 응답을 받도록 `client.yaml`의 `API_URL`을 고치세요. IP 주소가 아니라 이름을 써야 합니다.",
      async isMet(evidence) {
        const usesName = ({ spec }: Pod) =>
          spec?.containers[0]?.env?.some(({ value }) => value?.includes("api.backend"));
        const pod = (await evidence.readyPods("client")).find(usesName);
        return pod && (await evidence.log(pod)).includes("I am api-");
      },
    },
  ],
  hint: {
    en: `
The Service is in the namespace \`backend\`. Use \`http://api.backend\` and apply the file.`,
    ko: `
서비스는 \`backend\` 네임스페이스에 있습니다. \`http://api.backend\`로 고치고 적용하세요.`,
  },
};
