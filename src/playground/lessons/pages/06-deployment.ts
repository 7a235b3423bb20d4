import { resourceReferences as resources } from "#api/client/index.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

/** The pause between pods makes the rollout slow enough to watch. */
const web = deployment("web", { replicas: 4 }).replace("  selector:", "  minReadySeconds: 2\n  selector:");

const imageOf = async (evidence: GoalContext) =>
  (await evidence.get(resources.deployments, "web")).spec?.template.spec?.containers[0]?.image;

const runsNewVersion = async (evidence: GoalContext) =>
  (await imageOf(evidence)) === "nginx:1.28" && evidence.hasRolledOut("web", 4);

export const deploymentLesson: Lesson = {
  id: "deployment",
  title: { en: "Deployment", ko: "디플로이먼트" },
  text: {
    en: `
A ReplicaSet never updates its existing pods. To release new versions, you use a **Deployment**. When its template changes, it creates a second ReplicaSet, and replaces a few pods at a time. This is a **rollout**, and your users notice nothing.

An old pod is removed only when a new one is ready. So a broken version gets stuck early, while the old one keeps serving.

$ kubectl get replicasets
$ kubectl rollout history deployment/web

The old ReplicaSets are kept, without pods. So you can undo a rollout with one command, a **rollback**:

$ kubectl rollout undo deployment/web`,
    ko: `
레플리카셋은 이미 있는 파드를 바꾸지 않습니다. 새 버전을 내보낼 때는 **디플로이먼트**를 씁니다. 템플릿이 바뀌면 디플로이먼트는 두 번째 레플리카셋을 만들고 파드를 조금씩 옮깁니다. 이것을 **롤아웃**이라고 하며, 사용자는 아무것도 눈치채지 못합니다.

새 파드가 준비되어야 옛 파드가 사라집니다. 그래서 고장 난 버전은 일찍 멈추고, 그동안 옛 버전이 계속 응답합니다.

$ kubectl get replicasets
$ kubectl rollout history deployment/web

옛 레플리카셋은 파드 없이 남아 있습니다. 덕분에 롤아웃을 한 뒤에는 명령 하나로 되돌릴 수 있습니다. 이것이 **롤백**입니다.

$ kubectl rollout undo deployment/web`,
  },
  setup: web,
  files: {
    "web.yaml": web,
  },
  goals: [
    {
      en: "Roll out `nginx:1.28`, and wait until all four pods are new.",
      ko: "`nginx:1.28`을 롤아웃하고, 파드 네 개가 모두 바뀔 때까지 기다리세요.",
      isMet: runsNewVersion,
    },
    {
      en: "Try `nginx:9.99`, which does not exist. The rollout gets stuck.",
      ko: "존재하지 않는 `nginx:9.99`를 적용해 보세요. 롤아웃이 멈춥니다.",
      isMet: async (evidence) => (await imageOf(evidence)) === "nginx:9.99",
    },
    {
      en: "Roll back to `nginx:1.28`.",
      ko: "`nginx:1.28`로 롤백하세요.",
      isMet: runsNewVersion,
    },
  ],
  hint: {
    en: `
Change the \`image:\` line in \`web.yaml\` and apply it, once for each version. Then run \`kubectl rollout undo deployment/web\`.`,
    ko: `
버전마다 \`web.yaml\`의 \`image:\` 줄을 고치고 적용하세요. 그런 다음 \`kubectl rollout undo deployment/web\`을 실행합니다.`,
  },
};
