import type { Pod } from "#api/types/core.v1.ts";
import type { GoalContext, Lesson } from "../lesson.ts";
import { deployment, joinYamlDocuments } from "../manifests.ts";

const notes = joinYamlDocuments(
  deployment("notes", {
    more: `
          volumeMounts:
            - name: pages
              mountPath: /usr/share/nginx/html
      volumes:
        - name: pages
          emptyDir: {}`,
  }),
  `apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: notes
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
`,
);

function servesFromClaim({ spec }: Pod): boolean {
  const mount = spec.containers[0]?.volumeMounts?.find(({ mountPath }) =>
    mountPath.startsWith("/usr/share/nginx/html"),
  );
  return spec.volumes?.find(({ name }) => name === mount?.name)?.persistentVolumeClaim !== undefined;
}

const podWithClaim = async (evidence: GoalContext) => (await evidence.readyPods("notes")).find(servesFromClaim);

/** Returns the pod's name if it no longer serves the default nginx page. */
async function podWithNote(evidence: GoalContext): Promise<string | undefined> {
  const pod = await podWithClaim(evidence);
  const hasNote = pod && !(await evidence.page(`http://${pod.status?.podIP}`)).startsWith("Welcome to nginx");
  return hasNote ? pod.metadata.name : undefined;
}

export const volumesLesson: Lesson = {
  id: "volumes",
  title: { en: "Volumes", ko: "볼륨" },
  text: {
    en: `
A container’s files disappear with it. A **volume** is a directory that lasts longer. An \`emptyDir\` lasts as long as its pod. For persistent data, you request storage with a **PersistentVolumeClaim**. The cluster then provisions a **PersistentVolume**, which outlives every pod.

The web server \`notes\` keeps its page in an \`emptyDir\`. Write a note, delete the pod, and the note is gone. Without a page, nginx answers “403 Forbidden”.

$ kubectl exec deployment/notes -- sh -c 'echo Buy milk > /usr/share/nginx/html/index.html'
$ kubectl exec deployment/notes -- curl localhost
$ kubectl delete pods -l app=notes

The file has a claim, but the pod does not use it yet.

$ kubectl get persistentvolumeclaims`,
    ko: `
컨테이너의 파일은 컨테이너와 함께 사라집니다. **볼륨**은 그보다 오래 남는 디렉터리입니다. \`emptyDir\`은 파드가 있는 동안만 유지됩니다. 꼭 남겨야 하는 데이터라면 **퍼시스턴트볼륨클레임**으로 저장 공간을 요청합니다. 그러면 클러스터가 어떤 파드보다도 오래 남는 **퍼시스턴트볼륨**을 만들어 줍니다.

웹 서버 \`notes\`는 페이지를 \`emptyDir\`에 보관합니다. 메모를 쓰고 파드를 삭제하면 메모도 사라집니다. 페이지가 없으면 nginx는 “403 Forbidden”으로 응답합니다.

$ kubectl exec deployment/notes -- sh -c 'echo Buy milk > /usr/share/nginx/html/index.html'
$ kubectl exec deployment/notes -- curl localhost
$ kubectl delete pods -l app=notes

파일에 클레임이 있지만 파드는 아직 그것을 쓰지 않습니다.

$ kubectl get persistentvolumeclaims`,
  },
  setup: notes,
  files: {
    "notes.yaml": notes,
  },
  goals: [
    {
      en: "Make the pod use the claim `notes` instead of the `emptyDir`.",
      ko: "파드가 `emptyDir` 대신 `notes` 클레임을 쓰게 하세요.",
      isMet: podWithClaim,
    },
    {
      en: "Write a note into the page.",
      ko: "페이지에 메모를 쓰세요.",
      async isMet(evidence) {
        const name = await podWithNote(evidence);
        evidence.remembered = evidence.history.targetsOf("delete");
        return name;
      },
    },
    {
      en: "Delete the pod. The new one still has the note.",
      ko: "파드를 삭제하세요. 새 파드에도 메모가 남아 있습니다.",
      async isMet(evidence) {
        const name = await podWithNote(evidence);
        const deleted = evidence.history
          .targetsOf("delete")
          .filter((target) => target.startsWith("pods/notes-") && !evidence.remembered.includes(target));
        return name && deleted.length > 0 && !deleted.includes(`pods/${name}`);
      },
    },
  ],
  hint: {
    en: `
Replace \`emptyDir: {}\` with \`persistentVolumeClaim: { claimName: notes }\`, and apply the file. Then click the first and third commands in the lesson.`,
    ko: `
\`emptyDir: {}\`를 \`persistentVolumeClaim: { claimName: notes }\`로 바꾸고 적용하세요. 그런 다음 본문의 첫 번째와 세 번째 명령을 누릅니다.`,
  },
};
