import type { Lesson } from "../lesson.ts";
import { shopManifest } from "../manifests.ts";

export const freePlayLesson: Lesson = {
  id: "free-play",
  title: { en: "Free play", ko: "자유 실습" },
  text: {
    en: `
This cluster has three control plane nodes and no task. Paste your own YAML into the editor, or break things.

$ kubectl apply -f shop.yaml
$ kubectl scale deployment shop --replicas 200
$ kubectl drain node-2 --ignore-daemonsets
$ kubectl --help
$ help

If something does not work, ask the cluster what is wrong, and what to do:

$ agent status

\`nginx\` serves pages, and \`busybox\` runs simple shell commands. A misspelled name or tag of a popular image fails to pull. If the playground cannot simulate an image, it runs a stub, and the terminal warns you.

“Share” puts your files and objects into a link.`,
    ko: `
이 클러스터에는 컨트롤 플레인 노드가 세 대 있고 과제는 없습니다. 편집기에 여러분의 YAML을 붙여 넣거나 마음껏 고장을 내 보세요.

$ kubectl apply -f shop.yaml
$ kubectl scale deployment shop --replicas 200
$ kubectl drain node-2 --ignore-daemonsets
$ kubectl --help
$ help

뜻대로 동작하지 않으면 무엇이 잘못되었고 어떻게 고치는지 클러스터에 물어보세요.

$ agent status

\`nginx\`는 페이지를 제공하고 \`busybox\`는 간단한 셸 명령을 실행합니다. 널리 쓰는 이미지의 이름이나 태그를 잘못 적으면 이미지를 가져오지 못합니다. 시뮬레이션할 수 없는 이미지는 가짜 프로그램이 대신하고, 터미널에 경고가 나옵니다.

“공유”를 누르면 파일과 오브젝트가 링크 하나에 담깁니다.`,
  },
  servers: 3,
  files: {
    "shop.yaml": shopManifest,
  },
  goals: [],
};
