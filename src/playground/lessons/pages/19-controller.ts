import { resourceReferences as resources } from "#api/client/index.ts";
import { controllerOf } from "#api/index.ts";
import type { Lesson } from "../lesson.ts";

const definition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: websites.example.com
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Website, plural: websites }
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                replicas: { type: integer, minimum: 0 }
`;

const website = (name: string, replicas: number) => `apiVersion: example.com/v1
kind: Website
metadata:
  name: ${name}
spec:
  replicas: ${replicas}
`;

const script = `// The function is called for each Website, and again after each change.
watch("Website", async (website) => {
  const { name, namespace, uid } = website.metadata;
  const labels = { app: name };
  const owner = { apiVersion: "example.com/v1", kind: "Website", name, uid, controller: true };
  await apply({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace, ownerReferences: [owner] },
    spec: {
      replicas: 1,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: { containers: [{ name: "web", image: "nginx:1.27" }] },
      },
    },
  });
  console.log("reconciled", name);
});
`;

export const controllerLesson: Lesson = {
  id: "controller",
  title: { en: "Write your own controller", ko: "나만의 컨트롤러" },
  text: {
    en: `
Everything you have seen is one idea, repeated: watch the desired state, and make it true. You can add to it.

A **CustomResourceDefinition** teaches the API server a new kind. This cluster knows the kind \`Website\`. But a Website is only stored data until a **controller** acts on it. Such a pair is called an **operator**.

\`controller.js\` creates a Deployment for each Website. It sets the Website as the **owner**, so the Deployment is deleted with it.

$ node controller.js
$ kubectl apply -f website.yaml
$ kubectl get websites,deployments

The script can call \`watch\`, \`list\`, \`apply\`, \`remove\` and \`console.log\`. It runs in a sandbox that can reach only this simulated cluster.`,
    ko: `
지금까지 본 것은 모두 한 가지 생각의 반복입니다. 원하는 상태를 지켜보고, 그대로 만든다는 것입니다. 여기에 여러분의 것을 더할 수 있습니다.

**커스텀리소스데피니션**은 API 서버에 새로운 종류를 가르칩니다. 이 클러스터는 \`Website\`라는 종류를 압니다. 하지만 **컨트롤러**가 움직이기 전까지 Website는 저장된 요청일 뿐입니다. 이 둘을 합쳐 **오퍼레이터**라고 부릅니다.

\`controller.js\`는 Website마다 디플로이먼트를 만듭니다. Website를 **소유자**로 지정하므로, Website를 삭제하면 디플로이먼트도 함께 삭제됩니다.

$ node controller.js
$ kubectl apply -f website.yaml
$ kubectl get websites,deployments

스크립트에서는 \`watch\`, \`list\`, \`apply\`, \`remove\`, \`console.log\`를 쓸 수 있습니다. 스크립트는 이 시뮬레이션 클러스터에만 접근할 수 있는 샌드박스에서 실행됩니다.`,
  },
  setup: definition,
  files: {
    "controller.js": script,
    "website.yaml": website("blog", 3),
  },
  goals: [
    {
      en: "Run the controller, and create the Website `blog`.",
      ko: "컨트롤러를 실행하고 `blog` Website를 만드세요.",
      isMet: async (evidence) => controllerOf(await evidence.get(resources.deployments, "blog"))?.kind === "Website",
    },
    {
      en: "The Website wants three pods but gets one. Fix the controller, and run it again.",
      ko: "Website는 파드 세 개를 원하는데 하나만 생깁니다. 컨트롤러를 고쳐 다시 실행하세요.",
      async isMet(evidence) {
        const { managedFields } = (await evidence.get(resources.deployments, "blog")).metadata;
        // `kubectl scale` takes the field away from the script.
        const ofScript = managedFields?.find(({ manager }) => manager === "kubun");
        return JSON.stringify(ofScript).includes('"f:replicas"') && evidence.hasRolledOut("blog", 3);
      },
    },
    {
      en: "The lesson now creates a Website `surprise`. Your controller must handle it, too.",
      ko: "이제 레슨이 `surprise`라는 Website를 만듭니다. 여러분의 컨트롤러가 이것도 올바르게 처리해야 합니다.",
      async isMet(evidence) {
        await evidence.cluster.apply(website("surprise", 2));
        return evidence.hasRolledOut("surprise", 2);
      },
    },
  ],
  hint: {
    en: `
Replace \`replicas: 1\` with \`replicas: website.spec.replicas\`, and press “Run”.`,
    ko: `
\`replicas: 1\`을 \`replicas: website.spec.replicas\`로 바꾸고 “실행”을 누르세요.`,
  },
};
