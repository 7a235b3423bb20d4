import type { Lesson } from "./lesson.ts";
import { introLesson } from "./pages/01-why.ts";
import { desiredStateLesson } from "./pages/02-desired-state.ts";
import { controlPlaneLesson } from "./pages/03-parts.ts";
import { podLesson } from "./pages/04-pod.ts";
import { replicaSetLesson } from "./pages/05-replicaset.ts";
import { deploymentLesson } from "./pages/06-deployment.ts";
import { schedulingLesson } from "./pages/07-scheduling.ts";
import { serviceLesson } from "./pages/08-service.ts";
import { probesLesson } from "./pages/09-probes.ts";
import { dnsLesson } from "./pages/10-dns.ts";
import { ingressLesson } from "./pages/11-ingress.ts";
import { volumesLesson } from "./pages/12-volumes.ts";
import { configLesson } from "./pages/13-config.ts";
import { rbacLesson } from "./pages/14-rbac.ts";
import { workloadsLesson } from "./pages/15-workloads.ts";
import { autoscalingLesson } from "./pages/16-autoscaling.ts";
import { leaderLesson } from "./pages/17-leader.ts";
import { apiLesson } from "./pages/18-api.ts";
import { controllerLesson } from "./pages/19-controller.ts";
import { realClusterLesson } from "./pages/20-real-cluster.ts";
import { freePlayLesson } from "./pages/21-free-play.ts";

export { ActionLog } from "./action-log.ts";
export { GoalContext } from "./goal-context.ts";
export type { Lesson, LocalizedText } from "./lesson.ts";
export { parseMarkdownBlocks, parseMarkdownSpans } from "./markup.ts";

export const lessons: readonly Lesson[] = [
  introLesson,
  desiredStateLesson,
  controlPlaneLesson,
  podLesson,
  replicaSetLesson,
  deploymentLesson,
  schedulingLesson,
  serviceLesson,
  probesLesson,
  dnsLesson,
  ingressLesson,
  volumesLesson,
  configLesson,
  rbacLesson,
  workloadsLesson,
  autoscalingLesson,
  leaderLesson,
  apiLesson,
  controllerLesson,
  realClusterLesson,
  freePlayLesson,
];

/** Falls back to the first lesson for an unknown ID. */
export const lessonById = (id: string): Lesson => lessons.find((each) => each.id === id) ?? lessons[0]!;
