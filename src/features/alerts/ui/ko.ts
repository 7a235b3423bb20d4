/** The Korean texts of the page of alerts. */
import type { alertEnglish } from "./en.ts";

export const alertKorean: typeof alertEnglish = {
  alerts: "알림",
  alertReceivers: "수신자",
  noAlertReceivers: "문제가 시작되고 끝날 때 ntfy, Slack 또는 Alertmanager로 보낼 수 있습니다:",
  receiverStates: { True: "정상", False: "실패", Unknown: "시도 전" },
  firingAlerts: "진행 중인 문제",
  lastMessage: "마지막 메시지",
  sendTest: "테스트 보내기",
  sendTestPrompt: (name) => `${name}에 테스트 메시지를 보낼까요?`,
  sendTestText: "리더가 알림과 같은 경로로 보냅니다.",
};
