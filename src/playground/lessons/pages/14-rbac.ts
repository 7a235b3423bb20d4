import { resourceReferences as resources } from "#api/client/index.ts";
import type { SubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { joinYamlDocuments, namespace } from "../manifests.ts";

/** `request` has the form `VERB RESOURCE NAMESPACE`. */
async function isAllowed({ cluster }: GoalContext, request: string): Promise<boolean> {
  const [verb, resource, inside] = request.split(" ");
  const spec = {
    user: "system:serviceaccount:team:monitor",
    resourceAttributes: { verb, resource, namespace: inside },
  };
  const path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
  const response = await cluster.client.raw(path, { method: "POST", body: JSON.stringify({ spec }) });
  const { status } = (await response.json()) as SubjectAccessReview;
  return status?.allowed === true;
}

export const rbacLesson: Lesson = {
  id: "rbac",
  title: { en: "Namespaces and RBAC", ko: "네임스페이스와 RBAC" },
  text: {
    en: `
When teams share a cluster, each gets a **namespace**. Names must be unique only within it, and deleting it deletes everything in it.

**RBAC** decides who may do what. Everything is forbidden until a rule allows it:

- A **ServiceAccount** is the identity of an application.
- A **Role** lists verbs, such as \`get\` or \`delete\`, for kinds of objects in one namespace.
- A **RoleBinding** grants a Role to an identity.

Grant only what is needed. The monitor in this file only reads pods, but its Role allows everything.

$ kubectl apply -f team.yaml
$ kubectl describe role pod-reader -n team`,
    ko: `
여러 팀이 클러스터를 함께 쓸 때는 팀마다 **네임스페이스**를 줍니다. 이름은 네임스페이스 안에서만 겹치지 않으면 되고, 네임스페이스를 삭제하면 그 안의 모든 것이 삭제됩니다.

**RBAC**는 누가 무엇을 할 수 있는지 정합니다. 규칙이 허용하기 전까지는 모든 것이 금지됩니다.

- **서비스어카운트**는 프로그램의 신원입니다.
- **롤**은 한 네임스페이스에서 어떤 오브젝트에 \`get\`, \`delete\` 같은 동작을 허용할지 나열합니다.
- **롤바인딩**은 롤을 신원에 부여합니다.

권한은 필요한 만큼만 주세요. 이 파일의 monitor는 파드를 보기만 하는데, 롤은 모든 것을 허용하고 있습니다.

$ kubectl apply -f team.yaml
$ kubectl describe role pod-reader -n team`,
  },
  files: {
    "team.yaml": joinYamlDocuments(
      namespace("team"),
      `apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: pod-reader
  namespace: team
rules:
  - apiGroups: [""]
    resources: ["*"]
    verbs: ["*"]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: monitor
  namespace: team
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: monitor
  namespace: team
subjects:
  - kind: ServiceAccount
    name: monitor
    namespace: team
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pod-reader
`,
    ),
  },
  goals: [
    {
      en: "Create the namespace `team` with its ServiceAccount `monitor`.",
      ko: "`team` 네임스페이스와 `monitor` 서비스어카운트를 만드세요.",
      isMet: (evidence) => evidence.get(resources.serviceAccounts, "monitor", "team"),
    },
    {
      en: "Let `monitor` get and list the pods in `team`. It must not be able to change pods or read Secrets.",
      ko: "`monitor`가 `team`의 파드를 get, list 할 수 있게 하세요. 파드를 바꾸거나 시크릿을 읽을 수 있어서는 안 됩니다.",
      async isMet(evidence) {
        const ask = (requests: readonly string[]) => Promise.all(requests.map((each) => isAllowed(evidence, each)));
        const needed = await ask(["get pods team", "list pods team"]);
        const changes = ["create", "update", "patch", "delete", "deletecollection"].map((verb) => `${verb} pods team`);
        const reads = ["get", "list", "watch"].map((verb) => `${verb} secrets team`);
        const excess = await ask([...changes, ...reads, "list pods default"]);
        return !needed.includes(false) && !excess.includes(true);
      },
    },
  ],
  hint: {
    en: `
In the Role, set \`resources: [pods]\` and \`verbs: [get, list]\`.`,
    ko: `
롤에 \`resources: [pods]\`와 \`verbs: [get, list]\`를 적으세요.`,
  },
};
