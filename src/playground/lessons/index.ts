import type { Lesson } from "./lesson.ts";
import { introLesson } from "./pages/01-why.ts";
import { desiredStateLesson } from "./pages/02-desired-state.ts";
import { controlPlaneLesson } from "./pages/03-parts.ts";
import { podLesson } from "./pages/04-pod.ts";
import { replicaSetLesson } from "./pages/05-replicaset.ts";
import { deploymentLesson } from "./pages/06-deployment.ts";
import { schedulingLesson } from "./pages/07-scheduling.ts";
import { serviceLesson } from "./pages/08-service.ts";
import { dnsLesson } from "./pages/09-dns.ts";
import { ingressLesson } from "./pages/10-ingress.ts";
import { volumesLesson } from "./pages/11-volumes.ts";
import { configLesson } from "./pages/12-config.ts";
import { rbacLesson } from "./pages/13-rbac.ts";
import { workloadsLesson } from "./pages/14-workloads.ts";
import { autoscalingLesson } from "./pages/15-autoscaling.ts";
import { leaderLesson } from "./pages/16-leader.ts";
import { controllerLesson } from "./pages/17-controller.ts";
import { realClusterLesson } from "./pages/18-real-cluster.ts";
import { freePlayLesson } from "./pages/19-free-play.ts";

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
  dnsLesson,
  ingressLesson,
  volumesLesson,
  configLesson,
  rbacLesson,
  workloadsLesson,
  autoscalingLesson,
  leaderLesson,
  controllerLesson,
  realClusterLesson,
  freePlayLesson,
];

/** Falls back to the first lesson for an unknown ID. */
export const lessonById = (id: string): Lesson => lessons.find((each) => each.id === id) ?? lessons[0]!;
