/** The editor is large, so import this file dynamically. */
export { DiffView } from "./editor.tsx";
