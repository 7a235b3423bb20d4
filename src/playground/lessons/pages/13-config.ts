import type { Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments } from "../manifests.ts";

const settings = `apiVersion: v1
kind: ConfigMap
metadata:
  name: page
data:
  index.html: |
    Closed
---
apiVersion: v1
kind: Secret
metadata:
  name: login
stringData:
  password: swordfish
`;

const web = deployment("web", {
  more: `
          env:
            - name: PASSWORD
              value: swordfish
          volumeMounts:
            - name: page
              mountPath: /usr/share/nginx/html
      volumes:
        - name: page
          configMap:
            name: page`,
});

export const configLesson: Lesson = {
  id: "config",
  title: { en: "ConfigMap and Secret", ko: "컨피그맵과 시크릿" },
  text: {
    en: `
The same image should work in both testing and production, so its settings belong outside it. A **ConfigMap** holds settings. A **Secret** holds passwords and keys, and fewer people may read it.

A pod can use either as files or as environment variables. Files are updated automatically. Variables are read once, when the container starts.

$ kubectl exec deployment/web -- curl localhost
$ kubectl exec deployment/web -- printenv PASSWORD
$ kubectl get secret login -o yaml

The value in the Secret looks scrambled, but base64 is not encryption. Keep real Secrets out of Git.`,
    ko: `
테스트와 운영에 같은 이미지를 쓰려면 설정은 이미지 밖에 있어야 합니다. **컨피그맵**은 설정을 담습니다. **시크릿**은 비밀번호와 키를 담으며, 읽을 수 있는 사람이 더 적습니다.

파드는 둘 다 파일이나 환경 변수로 받습니다. 파일은 값이 바뀌면 저절로 따라 바뀌지만, 환경 변수는 컨테이너가 시작할 때 한 번만 읽습니다.

$ kubectl exec deployment/web -- curl localhost
$ kubectl exec deployment/web -- printenv PASSWORD
$ kubectl get secret login -o yaml

시크릿의 값은 암호처럼 보이지만 base64는 암호화가 아닙니다. 진짜 시크릿은 Git에 올리지 마세요.`,
  },
  setup: joinYamlDocuments(settings, web),
  files: {
    "config.yaml": settings,
    "web.yaml": web,
  },
  goals: [
    {
      en: "Change the ConfigMap, so that the page says `Open`.",
      ko: "페이지에 `Open`이 나오도록 컨피그맵을 고치세요.",
      async isMet(evidence) {
        const [pod] = await evidence.readyPods("web");
        return pod && /^\s*open\b/i.test(await evidence.page(`http://${pod.status?.podIP}`));
      },
    },
    {
      en: "The password is in `web.yaml` in plain text. Read it from the Secret `login` instead.",
      ko: "비밀번호가 `web.yaml`에 그대로 드러나 있습니다. 대신 `login` 시크릿에서 가져오게 하세요.",
      async isMet(evidence) {
        const [pod] = await evidence.readyPods("web");
        const password = pod?.spec?.containers[0]?.env?.find(({ name }) => name === "PASSWORD");
        return password?.valueFrom?.secretKeyRef?.name === "login";
      },
    },
  ],
  hint: {
    en: `
- In \`config.yaml\`, replace \`Closed\` with \`Open\`, and apply it.
- In \`web.yaml\`, replace the line \`value: swordfish\` with \`valueFrom: { secretKeyRef: { name: login, key: password } }\`, and apply it.`,
    ko: `
- \`config.yaml\`에서 \`Closed\`를 \`Open\`으로 바꾸고 적용합니다.
- \`web.yaml\`에서 \`value: swordfish\` 줄을 \`valueFrom: { secretKeyRef: { name: login, key: password } }\`로 바꾸고 적용합니다.`,
  },
};
