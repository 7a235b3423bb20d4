import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments, service } from "../manifests.ts";

const web = deployment("web", {
  more: `
          readinessProbe:
            httpGet:
              path: /ready
              port: 80
            periodSeconds: 2`,
});

const shop = deployment("shop", {
  more: `
          livenessProbe:
            httpGet:
              path: /
              port: 8080
            periodSeconds: 2`,
});

/** A pod with a wrong liveness probe is ready between its restarts, so this repeats the probe's request. */
async function passesProbe(evidence: GoalContext, app: string, type: "readinessProbe" | "livenessProbe") {
  const [pod] = await evidence.readyPods(app);
  const container = pod?.spec?.containers[0];
  const request = container?.[type]?.httpGet;
  if (request === undefined) return false;

  const port = container?.ports?.find(({ name }) => name === request.port)?.containerPort ?? request.port;
  await evidence.page(`http://${pod?.status?.podIP}:${port}${request.path}`);
  return true;
}

export const probesLesson: Lesson = {
  id: "probes",
  title: { en: "Probes", ko: "프로브" },
  text: {
    en: `
A running container may still be starting, or be stuck. So the kubelet checks it with **probes**: an HTTP request, a TCP connection, or a command.

- While the **readiness probe** fails, the pod shows \`0/1\`, and Services send it no requests.
- If the **liveness probe** fails three times in a row, the kubelet restarts the container. It waits longer each time, and the pod shows \`CrashLoopBackOff\`.
- A **startup probe** delays both until a slow application has started.

Both web servers here are healthy, but their probes are wrong. Press “+1 min”, and find out why:

$ kubectl get pods
$ kubectl describe pods -l app=web
$ kubectl describe pods -l app=shop
$ agent status`,
    ko: `
실행 중인 컨테이너도 아직 시작하는 중이거나 멈춰 있을 수 있습니다. 그래서 kubelet은 HTTP 요청이나 TCP 연결, 명령으로 컨테이너를 검사합니다. 이것이 **프로브**입니다.

- **준비성(readiness) 프로브**가 실패하는 동안 파드는 \`0/1\`로 표시되고, 서비스는 그 파드에 요청을 보내지 않습니다.
- **활성(liveness) 프로브**가 세 번 연속 실패하면 kubelet이 컨테이너를 재시작합니다. 기다리는 시간은 점점 길어지고, 파드는 \`CrashLoopBackOff\`로 표시됩니다.
- **스타트업 프로브**는 느린 애플리케이션이 시작될 때까지 두 프로브를 미룹니다.

여기 있는 두 웹 서버는 정상이지만 프로브가 잘못되었습니다. “+1분”을 누르고 원인을 찾아보세요.

$ kubectl get pods
$ kubectl describe pods -l app=web
$ kubectl describe pods -l app=shop
$ agent status`,
  },
  setup: joinYamlDocuments(web, service("web"), shop),
  files: {
    "web.yaml": web,
    "shop.yaml": shop,
  },
  goals: [
    {
      en: "Fix the HTTP readiness probe in `web.yaml`, so that the Service answers.",
      ko: "서비스가 응답하도록 `web.yaml`의 HTTP 준비성 프로브를 고치세요.",
      isMet: (evidence) => passesProbe(evidence, "web", "readinessProbe"),
    },
    {
      en: "Fix the HTTP liveness probe in `shop.yaml`, so that the restarts stop.",
      ko: "재시작이 멈추도록 `shop.yaml`의 HTTP 활성 프로브를 고치세요.",
      isMet: (evidence) => passesProbe(evidence, "shop", "livenessProbe"),
    },
  ],
  hint: {
    en: `
Read the events. Status 404 means a wrong path, and “connection refused” a wrong port. Both probes need \`path: /\` and \`port: 80\`.`,
    ko: `
이벤트를 읽어 보세요. 상태 코드 404는 경로가, “connection refused”는 포트가 틀렸다는 뜻입니다. 두 프로브 모두 \`path: /\`와 \`port: 80\`이 필요합니다.`,
  },
};
