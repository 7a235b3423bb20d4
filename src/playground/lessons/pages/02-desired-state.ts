import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

export const desiredStateLesson: Lesson = {
  id: "desired-state",
  title: { en: "Desired state", ko: "원하는 상태" },
  text: {
    en: `
You do not tell Kubernetes what to do. You tell it what you want: “three copies of this application”. That is the **desired state**. You write it in a YAML file, like the one in the editor.

Kubernetes constantly compares it with the **current state**, and corrects any difference. A thermostat works the same way: you set a temperature, and never switch the heater yourself.

\`kubectl\` is the command-line tool that sends the desired state to the cluster.

$ kubectl apply -f shop.yaml
$ kubectl get deployments

It is safe to apply a file twice. If the cluster already matches it, nothing happens.`,
    ko: `
쿠버네티스에는 무엇을 하라고 시키지 않습니다. 대신 “이 프로그램 세 개”처럼 무엇을 원하는지 알려 줍니다. 이것이 **원하는 상태**이며, 편집기에 보이는 것과 같은 YAML 파일에 적습니다.

쿠버네티스는 원하는 상태와 **현재 상태**를 끊임없이 비교하고, 차이가 있으면 없앱니다. 온도 조절기와 같습니다. 온도만 정해 두면 보일러를 직접 켜고 끌 필요가 없습니다.

\`kubectl\`은 원하는 상태를 클러스터에 전달하는 프로그램입니다.

$ kubectl apply -f shop.yaml
$ kubectl get deployments

같은 파일을 두 번 적용해도 괜찮습니다. 클러스터가 이미 원하는 상태라면 아무 일도 일어나지 않습니다.`,
  },
  files: {
    "shop.yaml": deployment("shop"),
  },
  goals: [
    {
      en: "Apply `shop.yaml`.",
      ko: "`shop.yaml`을 적용하세요.",
      isMet: (evidence) => evidence.get(resources.deployments, "shop"),
    },
    {
      en: "Change the file so that four pods run, and apply it again.",
      ko: "파드가 네 개 실행되도록 파일을 고치고 다시 적용하세요.",
      isMet: (evidence) => evidence.hasRolledOut("shop", 4),
    },
  ],
  hint: {
    en: `
The line \`replicas: 1\` says how many copies you want. Change it to \`replicas: 4\` and press “Apply”.`,
    ko: `
\`replicas: 1\` 줄이 원하는 개수입니다. \`replicas: 4\`로 고치고 “적용”을 누르세요.`,
  },
};
