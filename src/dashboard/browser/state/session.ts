/** Signing in and out (docs/decisions/0068-dashboard-sign-in.md). */
import { effect, signal } from "@preact/signals";
import { ApiError } from "#api/index.ts";
import type { SelfSubjectReview } from "#api/types/authentication.v1.ts";
import { isTokenRefused, request, requestJson, token } from "./api.ts";

export type SignOutReason = "linkRefused" | "tokenRefused" | "expired" | "unreachable";

export type Session =
  | { readonly type: "starting" }
  | { readonly type: "signedIn"; readonly user: string }
  | { readonly type: "signedOut"; readonly reason?: SignOutReason | undefined };

export const session = signal<Session>({ type: "starting" });

/** API servers speak only HTTPS, so plain HTTP is `agent dashboard`. */
export const isLocal = location.protocol === "http:";

/** A token of the cluster stays in its tab. The secret of `agent dashboard` ends with that process, so tabs share it. */
const storage = isLocal ? localStorage : sessionStorage;
const storageKey = "kubun.token";

export async function startSession(): Promise<void> {
  const code = isLocal ? /^#code=(.+)/.exec(location.hash)?.[1] : undefined;
  if (code !== undefined) history.replaceState(null, "", location.pathname + location.search);
  const stored = storage.getItem(storageKey) ?? "";
  // A browser that is signed in does not use up the code, so a second click on a link ends no session.
  const reason = await tryToken(stored);
  if (reason === undefined) return;
  if (code !== undefined) return signOutFor(await redeem(code));
  signOutFor(reason === "unreachable" ? reason : stored === "" ? "none" : "expired");
}

export async function signIn(pasted: string): Promise<void> {
  signOutFor(/^[!-~]+$/.test(pasted) ? await tryToken(pasted) : "tokenRefused");
}

export async function signOut(): Promise<void> {
  if (isLocal) await request("/session", { method: "DELETE" }).catch(() => undefined);
  storage.removeItem(storageKey);
  // Nothing that the user has seen stays in the memory of the page.
  location.reload();
}

function signOutFor(reason: SignOutReason | "none" | undefined): void {
  if (reason !== undefined) session.value = { type: "signedOut", reason: reason === "none" ? undefined : reason };
}

async function redeem(code: string): Promise<SignOutReason | undefined> {
  const response = await fetch("/session", { method: "POST", body: code }).catch(() => undefined);
  if (!response?.ok) return response ? "linkRefused" : "unreachable";
  return tryToken(((await response.json()) as { secret: string }).secret);
}

/** Resolves with undefined if the user is signed in now. */
async function tryToken(candidate: string): Promise<SignOutReason | undefined> {
  token.value = candidate;
  try {
    const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    const { status } = await requestJson<SelfSubjectReview>(path, { method: "POST", body: {} });
    storage.setItem(storageKey, candidate);
    isTokenRefused.value = false;
    session.value = { type: "signedIn", user: status?.userInfo?.username ?? "" };
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code >= 429) return "unreachable";
    storage.removeItem(storageKey);
    return "tokenRefused";
  }
}

// The new page finds the token refused, too, and says so.
effect(() => {
  if (isTokenRefused.value && session.peek().type === "signedIn") location.reload();
});

// A link that is pasted into the address bar of this page changes only the fragment.
addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());
