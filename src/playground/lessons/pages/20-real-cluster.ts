import type { Lesson } from "../lesson.ts";
import { shopManifest } from "../manifests.ts";

export const realClusterLesson: Lesson = {
  id: "real-cluster",
  title: { en: "A real cluster", ko: "진짜 클러스터로" },
  text: {
    en: `
Only the containers, the machines and the time were simulated here. The API server, the controllers, the scheduler and the kubelets were the real code of **kubun**, which is Kubernetes in one binary called \`agent\`. So the same YAML runs real containers.

Save \`shop.yaml\` with the editor’s download button. Then, on a Linux machine, in kubun’s source directory:

- \`npm run build\` builds the binary.
- \`sudo dist/agent up\` starts a cluster. Leave it running, and open a second terminal.
- \`sudo dist/agent apply -f shop.yaml\` starts the shop.
- \`curl http://shop.localhost/\` gets a response from a real nginx.
- \`sudo dist/agent dashboard\` opens the dashboard that you have seen here.

Add more machines with \`agent join\`, as the documentation explains. Everything you have learned also applies to any other Kubernetes cluster.`,
    ko: `
이곳에서 시뮬레이션한 것은 컨테이너와 머신, 시간뿐입니다. API 서버와 컨트롤러, 스케줄러, kubelet은 \`agent\`라는 파일 하나에 쿠버네티스를 담은 **kubun**의 실제 코드였습니다. 그래서 같은 YAML로 진짜 컨테이너를 실행할 수 있습니다.

편집기의 다운로드 버튼으로 \`shop.yaml\`을 저장하세요. 그런 다음 리눅스 머신의 kubun 소스 디렉터리에서 다음을 실행합니다.

- \`npm run build\`로 프로그램을 만듭니다.
- \`sudo dist/agent up\`으로 클러스터를 시작합니다. 그대로 두고 터미널을 하나 더 여세요.
- \`sudo dist/agent apply -f shop.yaml\`로 shop을 시작합니다.
- \`curl http://shop.localhost/\`를 실행하면 진짜 nginx가 응답합니다.
- \`sudo dist/agent dashboard\`로 이미 익숙한 대시보드를 엽니다.

다른 머신은 \`agent join\`으로 조인시키며, 방법은 문서에 나와 있습니다. 여기서 배운 것은 다른 모든 쿠버네티스에서도 그대로 통합니다.`,
  },
  setup: shopManifest,
  files: {
    "shop.yaml": shopManifest,
  },
  goals: [],
};
