/** The dashboard parts that the playground reuses. */
export { Button, EmptyState, lazy, Notice, Select } from "./components/basics.tsx";
export { ToastList } from "./components/dialogs.tsx";
export { Icon, type IconName, Logo } from "./components/icon.tsx";
export { Preferences } from "./components/preferences.tsx";
export { SocketError } from "./state/api.ts";
export { discover } from "./state/discovery.ts";
export { type DashboardHost, setDashboardHost } from "./state/host.ts";
export { showToast } from "./state/messages.ts";
export { startNavigation } from "./state/navigation.ts";
export { syncPreferences, language, initLanguage } from "./state/preferences.ts";
export { saveFile } from "./state/save-file.ts";

export const loadEditor = async () => (await import("./editor/editor.tsx")).Editor;
export const loadShell = async () => (await import("./shell/shell.tsx")).Shell;
