import { resourceReferences as resources } from "#api/client/index.ts";
import type { Lesson } from "../lesson.ts";
import { deployment } from "../manifests.ts";

export const leaderLesson: Lesson = {
  id: "leader",
  title: { en: "A leader dies", ko: "리더가 죽으면" },
  text: {
    en: `
So far the cluster has had one control plane node. If it fails, pods keep running, but nothing gets repaired. This cluster has three control plane nodes, each with a copy of the store.

They agree through **Raft**. One of them is the **leader**, and wears the crown. A change is committed once a **majority** has stored it, here two of three. When the leader stops responding, the others elect a new one, and a new **term** begins.

$ kubectl scale deployment web --replicas 5

Afterwards, try switching off two of them. One is not a majority, so the cluster rejects all changes rather than risk conflicting data.`,
    ko: `
지금까지는 컨트롤 플레인 노드가 한 대였습니다. 컨트롤 플레인 노드가 없어도 파드는 계속 실행되지만, 더는 아무것도 복구되지 않습니다. 이 클러스터에는 컨트롤 플레인 노드가 세 대 있고, 저마다 저장소의 사본을 가지고 있습니다.

이 노드들은 **Raft**로 합의합니다. 그중 왕관을 쓴 하나가 **리더**입니다. 변경은 **과반수**, 여기서는 셋 중 둘이 기록해야 인정됩니다. 리더가 응답하지 않으면 나머지가 새 리더를 뽑고, 새 **임기**(term)가 시작됩니다.

$ kubectl scale deployment web --replicas 5

과제를 마치면 컨트롤 플레인 노드 두 대를 꺼 보세요. 한 대는 과반수가 아니므로, 클러스터는 데이터가 서로 어긋날 위험을 감수하느니 모든 변경을 거부합니다.`,
  },
  servers: 3,
  setup: deployment("web", { replicas: 3 }),
  goals: [
    {
      en: "Switch off the leader, and watch the election.",
      ko: "리더를 끄고 선거를 지켜보세요.",
      isMet(evidence) {
        const { leader, nodes } = evidence.cluster;
        const hasDied = nodes.some(({ name, isUp }) => !isUp && evidence.remembered.includes(name));
        if (leader && !hasDied) evidence.remembered = [leader.name];
        return hasDied && leader;
      },
    },
    {
      en: "While it is off, scale `web` to five pods.",
      ko: "리더가 꺼져 있는 동안 `web`을 파드 다섯 개로 늘리세요.",
      isMet: async (evidence) =>
        evidence.history.actions.some(
          ({ target, offNodes }) => target === "deployments/web" && offNodes?.includes(evidence.remembered[0]!),
        ) && (await evidence.get(resources.deployments, "web")).spec?.replicas === 5,
    },
    {
      en: "Switch it on again. It catches up as a follower.",
      ko: "다시 켜세요. 이제 팔로워가 되어 밀린 기록을 따라잡습니다.",
      isMet: async (evidence) =>
        evidence.cluster.nodes.every(({ isServer, raft }) => !isServer || raft) && evidence.hasRolledOut("web", 5),
    },
  ],
  hint: {
    en: `
Press the power button of the node with the crown. The same button switches it on again.`,
    ko: `
왕관이 있는 노드의 전원 버튼을 누르세요. 같은 버튼으로 다시 켤 수 있습니다.`,
  },
};
