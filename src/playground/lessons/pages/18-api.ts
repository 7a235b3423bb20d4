import { resourceReferences as resources } from "#api/client/index.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

const sendYaml = "-H 'Content-Type: application/yaml' --data-binary @web.yaml";

const connect = `$ kubectl proxy
$ URL=localhost:8001/apis/apps/v1/namespaces/default/deployments`;

const requests = `$ curl -X POST $URL ${sendYaml}
$ curl -X GET $URL/web -H 'Accept: application/yaml'
$ curl -X PUT $URL/web ${sendYaml}
$ curl -X DELETE $URL/web`;

async function exists({ cluster }: GoalContext): Promise<boolean> {
  const { items } = await cluster.client.list(resources.deployments, { namespace: "default" });
  return items.some(({ metadata }) => metadata.name === "web");
}

/** Reports whether curl has sent these requests for Deployments, in this order. */
function hasSent({ history }: GoalContext, ...methods: readonly string[]): boolean {
  const sent = history.actions.filter(({ target }) => /\/deployments(\/web)?\/?$/.test(target));
  return new RegExp(methods.join(".*")).test(sent.map(({ verb }) => verb).join());
}

export const apiLesson: Lesson = {
  id: "api",
  title: { en: "Object specs and the API", ko: "오브젝트 명세와 API 호출" },
  text: {
    en: `
Almost every **object** has the same five fields:

- \`apiVersion\` is its API group and version.
- \`kind\` is its type.
- \`metadata\` holds its name, namespace and labels.
- \`spec\` is the desired state, which you write.
- \`status\` is the current state, which the cluster writes.

kubectl only sends objects over HTTP, and so can you. First start a proxy, which adds your credentials. The URL names the group, version, namespace and type:

${connect}

POST creates an object, GET reads it, PUT replaces it, and DELETE removes it:

${requests}`,
    ko: `
거의 모든 **오브젝트**에는 다섯 가지 필드가 있습니다.

- \`apiVersion\`은 API 그룹과 버전입니다.
- \`kind\`는 오브젝트의 종류입니다.
- \`metadata\`에는 이름, 네임스페이스, 레이블이 있습니다.
- \`spec\`은 여러분이 적는 원하는 상태, 곧 **명세**입니다.
- \`status\`는 클러스터가 적는 현재 상태입니다.

kubectl은 오브젝트를 HTTP로 보낼 뿐이며, 여러분도 직접 보낼 수 있습니다. 먼저 자격 증명을 대신 붙여 주는 프록시를 시작하세요. URL에는 그룹, 버전, 네임스페이스, 종류가 들어갑니다.

${connect}

POST는 오브젝트를 만들고, GET은 읽고, PUT은 교체하고, DELETE는 삭제합니다.

${requests}`,
  },
  files: {
    "web.yaml": deployment("web").replace("apps/v1", "v1"),
  },
  goals: [
    {
      en: "Create `web` with POST. The response points to a mistake in the file.",
      ko: "POST로 `web`을 만드세요. 파일의 실수는 응답이 알려 줍니다.",
      isMet: (evidence) => hasSent(evidence, "POST") && exists(evidence),
    },
    {
      en: "Set `spec.replicas` to 3 with PUT, and read `status.readyReplicas` with GET.",
      ko: "PUT으로 `spec.replicas`를 3으로 바꾸고, GET으로 `status.readyReplicas`를 읽으세요.",
      isMet: (evidence) => hasSent(evidence, "PUT", "GET") && evidence.hasRolledOut("web", 3),
    },
    {
      en: "Remove `web` with DELETE.",
      ko: "DELETE로 `web`을 삭제하세요.",
      isMet: async (evidence) => hasSent(evidence, "DELETE") && !(await exists(evidence)),
    },
  ],
  hint: {
    en: `
Run the first two commands before the others. Deployments belong to the group \`apps\`, so the file needs \`apiVersion: apps/v1\`. Before you send PUT, change the file to \`replicas: 3\`.`,
    ko: `
처음 두 명령부터 실행하세요. 디플로이먼트는 \`apps\` 그룹에 속하므로 파일에 \`apiVersion: apps/v1\`이라고 적어야 합니다. PUT을 보내기 전에 파일을 \`replicas: 3\`으로 고치세요.`,
  },
};
