/** The page's texts in each language. Lesson texts are in `lessons/pages`. */
import { podSummary } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Language } from "#dashboard/model/index.ts";
import type { Message, Participant } from "#lab/library/public.ts";
import { lookupTable } from "#lib/base/index.ts";

/** Describes a message, given the names of its sender, receiver and object. A binding's `to` is the chosen node. */
type Sentence = (from: string, to: string, object: string) => string;

const english = {
  title: "Playground",
  simulated: "The containers are simulated. Everything runs in this tab.",
  lesson: "Lesson",
  cluster: "Cluster",
  editor: "Editor",
  terminal: "Terminal",
  dashboard: "Dashboard",
  views: "Views",
  share: "Share",
  copied: "The link was copied, and is also in the address bar.",
  linkReady: "The link is in the address bar. Copy it from there.",
  notShared: "The link cannot carry these:",
  omissions: {
    owned: (names: string) => `objects that belong to another object (${names})`,
    removal: (names: string) => `the deletion of built-in objects or their labels (${names})`,
    contents: (names: string) => `the contents of volumes (${names})`,
    outage: (names: string) => `that a node is off or cut off (${names})`,
  },
  tooLarge: "The files and objects are too large for a link.",
  badLink: "This link is damaged or too large, so the first lesson is shown.",
  sharedNote: "The files and objects come from a link. Read a script before you run it.",
  restart: "Start again",
  restartQuestion: "Erase your changes to these files, and start with a new cluster?",
  starting: "The cluster is starting …",
  failed: (reason: string) => `The cluster has stopped: ${reason}. Reload the page. Your files are kept.`,
  task: "Task",
  met: "done",
  open: "open",
  hint: "Hint",
  solved: "Well done!",
  previous: "Back",
  next: "Next lesson",
  runCommand: "Run in the terminal",
  addNode: "Add node",
  skipMinute: "+1 min",
  clock: "Cluster time",
  slowMotion: "Slow motion",
  step: "Next",
  play: "Play",
  noMessage: "No message is waiting. Apply a file, or delete a pod.",
  paused: "Slow motion has paused the cluster. To continue, press “Next” in the “Cluster” view.",
  statusInSlowMotion: "In slow motion, a new problem shows only after 30 seconds. Switch it off to check at once.",
  messages: "Messages so far",
  controlPlane: "control plane",
  roles: { leader: "leader", follower: "follower", candidate: "candidate" },
  term: (term: number) => `term ${term}`,
  states: { ready: "Ready", cordoned: "Cordoned", notReady: "NotReady", off: "Off", partition: "Cut off" },
  switchOff: (node: string) => `Switch off ${node}`,
  switchOn: (node: string) => `Switch on ${node}`,
  partition: (node: string) => `Cut ${node} off from the network`,
  deletePod: "Delete",
  noPods: "No pods",
  waitingPods: "Waiting for a node",
  pictureHelp: "Click a pod to delete it.",
  sendRequest: "Send a request",
  endpoints: (count: number) => (count === 1 ? "1 pod" : `${count} pods`),
  objects: "Controllers and Services",
  noEndpoints: "no endpoints",
  notReady: "not ready",
  files: "Files",
  noFiles: "There are no files.",
  notSaved: "This browser cannot save your files, so a reload will discard them. Download them to keep them.",
  newFile: "New file",
  renameFile: "Rename this file",
  newName: (name: string) => `New name for ${name}:`,
  badName: "Start the name with a letter or digit, and use at most 64 letters, digits, dots, dashes and underscores.",
  nameTaken: (name: string) => `The file ${name} already exists.`,
  deleteFile: "Delete this file",
  deleteQuestion: (name: string) => `Delete the file ${name}? Its objects stay in the cluster.`,
  indentHint: (modifier: string) =>
    `Indent with spaces or ${modifier}+], and back with ${modifier}+[. Tab leaves the editor.`,
  download: "Download this file",
  apply: "Apply",
  run: "Run",
  stop: "Stop",
  running: (name: string) => `Stop ${name}`,
  command: "Command",
  previousCommand: "Previous command",
  prompt: "Type a command, such as: kubectl get nodes",
  noShell: "A simulated container has no interactive shell. Use “kubectl exec POD -- COMMAND” in the terminal.",
  parties: {
    user: "You",
    apiserver: "API server",
    store: "Store",
    controller: "Controllers",
    scheduler: "Scheduler",
    kubelet: "Kubelet",
    proxy: "Proxy",
    runtime: "Container",
  } satisfies Record<Participant["component"], string>,
  sentences: {
    create: (from, _, object) => `${from}: please create a new ${object}.`,
    change: (from, _, object) => `${from}: please record this ${object}.`,
    delete: (from, _, object) => `${from}: please delete ${object}.`,
    bind: (from, to, object) => `${from}: I have chosen ${to}. Please create the binding of ${object}.`,
    status: (from, _, object) => `${from}: this is the current state of ${object}.`,
    put: (_, __, object) => `The API server has validated the request, and writes ${object} to the store.`,
    remove: (_, __, object) => `The API server removes ${object} from the store.`,
    committed: (_, __, object) => `The store has saved the change to ${object}.`,
    ADDED: (_, to, object) => `Update for ${to}: there is a new ${object}.`,
    MODIFIED: (_, to, object) => `Update for ${to}: ${object} has changed.`,
    DELETED: (_, to, object) => `Update for ${to}: ${object} was deleted.`,
    start: (from, _, object) => `${from} starts a container in ${object}.`,
    stop: (from, _, object) => `${from} stops a container in ${object}.`,
  } satisfies Record<string, Sentence> as Record<string, Sentence>,
  podStored: (object: string, state: string) => `The API server stores the state of ${object}: ${state}.`,
  podStates: {
    requested: "requested, without a node",
    assigned: (node: string) => `assigned to ${node}`,
    creating: "its containers are being created",
    running: (ready: string) => `running, ${ready} ready`,
  },
};

const korean: Texts = {
  title: "플레이그라운드",
  simulated: "컨테이너는 시뮬레이션입니다. 모든 것이 이 탭 안에서 실행됩니다.",
  lesson: "레슨",
  cluster: "클러스터",
  editor: "편집기",
  terminal: "터미널",
  dashboard: "대시보드",
  views: "화면",
  share: "공유",
  copied: "링크를 복사했습니다. 주소창에도 있습니다.",
  linkReady: "링크가 주소창에 있습니다. 거기서 복사하세요.",
  notShared: "다음은 링크에 담기지 않습니다:",
  omissions: {
    owned: (names) => `다른 오브젝트가 소유한 오브젝트(${names})`,
    removal: (names) => `기본 오브젝트나 그 레이블의 삭제(${names})`,
    contents: (names) => `볼륨의 내용(${names})`,
    outage: (names) => `노드가 꺼지거나 끊긴 상태(${names})`,
  },
  tooLarge: "파일과 오브젝트가 너무 커서 링크에 담을 수 없습니다.",
  badLink: "링크가 손상되었거나 너무 커서 첫 레슨을 표시합니다.",
  sharedNote: "파일과 오브젝트는 링크에서 가져온 것입니다. 스크립트는 실행하기 전에 읽어 보세요.",
  restart: "처음부터",
  restartQuestion: "파일에서 고친 내용을 모두 지우고 새 클러스터로 시작할까요?",
  starting: "클러스터를 시작하는 중 …",
  failed: (reason) => `클러스터가 멈췄습니다: ${reason}. 페이지를 새로 고치세요. 파일은 그대로 남습니다.`,
  task: "과제",
  met: "완료",
  open: "미완료",
  hint: "힌트",
  solved: "잘했습니다!",
  previous: "이전",
  next: "다음 레슨",
  runCommand: "터미널에서 실행",
  addNode: "노드 추가",
  skipMinute: "+1분",
  clock: "클러스터의 시각",
  slowMotion: "슬로 모션",
  step: "다음",
  play: "자동 재생",
  noMessage: "기다리는 메시지가 없습니다. 파일을 적용하거나 파드를 삭제해 보세요.",
  paused: "슬로 모션으로 클러스터가 멈춰 있습니다. 계속하려면 “클러스터” 화면에서 “다음”을 누르세요.",
  statusInSlowMotion: "슬로 모션에서는 새 문제가 30초 뒤에 나타납니다. 바로 확인하려면 슬로 모션을 끄세요.",
  messages: "지금까지의 메시지",
  controlPlane: "컨트롤 플레인",
  roles: { leader: "리더", follower: "팔로워", candidate: "후보" },
  term: (term) => `임기 ${term}`,
  states: { ready: "준비됨", cordoned: "스케줄 중지", notReady: "준비 안 됨", off: "꺼짐", partition: "연결 끊김" },
  switchOff: (node) => `${node} 끄기`,
  switchOn: (node) => `${node} 켜기`,
  partition: (node) => `${node}의 네트워크 끊기`,
  deletePod: "삭제",
  noPods: "파드 없음",
  waitingPods: "노드를 기다리는 중",
  pictureHelp: "파드를 누르면 삭제됩니다.",
  sendRequest: "요청 보내기",
  endpoints: (count) => `파드 ${count}개`,
  objects: "컨트롤러와 서비스",
  noEndpoints: "엔드포인트 없음",
  notReady: "준비 안 됨",
  files: "파일",
  noFiles: "파일이 없습니다.",
  notSaved: "브라우저에 파일을 저장할 수 없어 새로 고치면 사라집니다. 보관하려면 다운로드하세요.",
  newFile: "새 파일",
  renameFile: "이 파일 이름 바꾸기",
  newName: (name) => `${name} 파일의 새 이름:`,
  badName: "이름은 글자나 숫자로 시작하고, 글자, 숫자, 점, 하이픈, 밑줄만 64자까지 쓸 수 있습니다.",
  nameTaken: (name) => `${name} 파일이 이미 있습니다.`,
  deleteFile: "이 파일 삭제",
  deleteQuestion: (name) => `${name} 파일을 삭제할까요? 클러스터의 오브젝트는 그대로 남습니다.`,
  indentHint: (modifier) => `들여쓰기는 스페이스나 ${modifier}+], 내어쓰기는 ${modifier}+[. Tab은 편집기를 벗어납니다.`,
  download: "이 파일 다운로드",
  apply: "적용",
  run: "실행",
  stop: "중지",
  running: (name) => `${name} 중지`,
  command: "명령",
  previousCommand: "이전 명령",
  prompt: "명령을 입력하세요. 예: kubectl get nodes",
  noShell: "시뮬레이션 컨테이너에는 대화형 셸이 없습니다. 터미널에서 “kubectl exec POD -- COMMAND”를 사용하세요.",
  parties: {
    user: "나",
    apiserver: "API 서버",
    store: "저장소",
    controller: "컨트롤러",
    scheduler: "스케줄러",
    kubelet: "kubelet",
    proxy: "프록시",
    runtime: "컨테이너",
  },
  sentences: {
    create: (from, _, object) => `${from}: ${object} 생성을 요청합니다.`,
    change: (from, _, object) => `${from}: ${object} 내용을 기록해 주세요.`,
    delete: (from, _, object) => `${from}: ${object} 삭제를 요청합니다.`,
    bind: (from, to, object) => `${from}: ${to} 노드를 골랐습니다. ${object}의 바인딩을 만들어 주세요.`,
    status: (from, _, object) => `${from}: ${object}의 현재 상태를 보고합니다.`,
    put: (_, __, object) => `API 서버가 요청을 검사하고 ${object} 내용을 저장소에 씁니다.`,
    remove: (_, __, object) => `API 서버가 저장소에서 ${object} 항목을 지웁니다.`,
    committed: (_, __, object) => `저장소가 ${object}의 변경을 저장했습니다.`,
    ADDED: (_, to, object) => `${to}에 알림: ${object} 항목이 새로 생겼습니다.`,
    MODIFIED: (_, to, object) => `${to}에 알림: ${object} 항목이 바뀌었습니다.`,
    DELETED: (_, to, object) => `${to}에 알림: ${object} 항목이 사라졌습니다.`,
    start: (from, _, object) => `${from}: ${object}의 컨테이너를 시작합니다.`,
    stop: (from, _, object) => `${from}: ${object}의 컨테이너를 멈춥니다.`,
  },
  podStored: (object, state) => `API 서버가 ${object}의 상태를 저장합니다: ${state}.`,
  podStates: {
    requested: "생성 요청됨, 아직 노드 없음",
    assigned: (node) => `${node} 노드에 할당됨`,
    creating: "컨테이너 생성 중",
    running: (ready) => `실행 중, ${ready} 준비됨`,
  },
};

export type Texts = typeof english;
export const texts: Readonly<Record<Language, Texts>> = { en: english, ko: korean };

const kinds = lookupTable<string>({
  pods: "Pod",
  replicasets: "ReplicaSet",
  deployments: "Deployment",
  statefulsets: "StatefulSet",
  daemonsets: "DaemonSet",
  jobs: "Job",
  services: "Service",
  endpointslices: "EndpointSlice",
});

const sentenceNames = lookupTable<string>({
  binding: "bind",
  status: "status",
  eviction: "delete",
  deletecollection: "delete",
});

/** Describes a message in one sentence. */
export function describeClusterMessage(
  { from, to, verb, resource, name, pod, targetNode }: Message,
  { parties, sentences, podStored, podStates }: Texts,
): string {
  if (pod && verb === "put") return podStored(`Pod ${name}`, describePodState(pod, podStates));

  const [plural = "", subresource = ""] = resource.split("/");
  const nameOf = ({ component, node, username }: Participant) => {
    const controller = /:([\w-]+-controller)$/.exec(username ?? "")?.[1];
    return (
      controller ?? (["kubelet", "proxy"].includes(component) ? `${parties[component]} (${node})` : parties[component])
    );
  };
  const sentence = sentences[sentenceNames[subresource] ?? sentenceNames[verb] ?? verb] ?? sentences["change"]!;
  return sentence(nameOf(from), targetNode ?? nameOf(to), `${kinds[plural] ?? plural} ${name}`.trim());
}

/** Other states keep the name that `kubectl get pods` shows, such as `CrashLoopBackOff`. */
function describePodState(pod: Pod, states: Texts["podStates"]): string {
  if (pod.metadata.deletionTimestamp) return "Terminating";
  const { status, ready } = podSummary(pod);
  const node = pod.spec?.nodeName;
  if (status === "Pending") return node ? states.assigned(node) : states.requested;
  if (status === "ContainerCreating") return states.creating;
  return status === "Running" ? states.running(ready) : status;
}
