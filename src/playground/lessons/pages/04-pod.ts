import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";

export const podLesson: Lesson = {
  id: "pod",
  title: { en: "Pod", ko: "파드" },
  text: {
    en: `
A **pod** is the smallest thing that Kubernetes runs. It has one container, or a few that belong closely together. They run on the same node, share one IP address, and reach each other at \`localhost\`.

Each container starts from an **image**, such as \`nginx:1.27\`. The part after the colon is the version, called a tag.

The pod in \`pod.yaml\` has a web server, and a visitor that requests its page. The file has a mistake. These commands find most mistakes:

$ kubectl apply -f pod.yaml
$ kubectl get pods
$ kubectl describe pod web
$ kubectl logs web -c visitor

Read the **events** at the end of \`describe\` first. They show what the cluster has tried.`,
    ko: `
**파드**는 쿠버네티스가 실행하는 가장 작은 단위입니다. 컨테이너 하나, 또는 서로 밀접한 컨테이너 몇 개를 담습니다. 한 파드의 컨테이너는 같은 노드에서 실행되고, IP 주소 하나를 함께 쓰며, \`localhost\`로 서로 통신합니다.

컨테이너는 \`nginx:1.27\` 같은 **이미지**에서 시작합니다. 콜론 뒤는 버전이며 태그라고 부릅니다.

\`pod.yaml\`의 파드에는 웹 서버와, 그 페이지를 요청하는 방문자가 들어 있습니다. 이 파일에는 실수가 하나 있습니다. 대부분의 실수는 다음 명령으로 찾을 수 있습니다.

$ kubectl apply -f pod.yaml
$ kubectl get pods
$ kubectl describe pod web
$ kubectl logs web -c visitor

\`describe\`의 끝에 나오는 **이벤트**부터 읽으세요. 클러스터가 무엇을 시도했는지 알려 줍니다.`,
  },
  files: {
    "pod.yaml": `apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    app: web
spec:
  containers:
    - name: server
      image: nginx:9.99
    - name: visitor
      image: busybox
      command: [sh, -c, "while true; do wget -qO- localhost; sleep 3; done"]
`,
  },
  goals: [
    {
      en: "Create the pod `web`.",
      ko: "`web` 파드를 만드세요.",
      isMet: (evidence) => evidence.get(resources.pods, "web"),
    },
    {
      en: "Find the mistake and fix it, so that both containers are ready.",
      ko: "실수를 찾아 고쳐서 두 컨테이너가 모두 준비되게 하세요.",
      isMet: async (evidence) => (await evidence.readyPods("web")).some(({ spec }) => spec.containers.length >= 2),
    },
  ],
  hint: {
    en: `
There is no nginx with the tag \`9.99\`. Change it to \`nginx:1.27\` and apply the file again.`,
    ko: `
태그가 \`9.99\`인 nginx는 없습니다. \`nginx:1.27\`로 고치고 다시 적용하세요.`,
  },
};
