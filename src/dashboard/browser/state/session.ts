/** Signing in and out (docs/internals/dashboard.md#signing-in). */
import { effect, signal } from "@preact/signals";
import { ApiError } from "#api/index.ts";
import type { SelfSubjectReview } from "#api/types/authentication.v1.ts";
import { isTokenRejected, request, requestJson, token } from "./api.ts";
import { namespace, replaceRoute } from "./navigation.ts";
import { isAllowed } from "./permissions.ts";

export type SignOutReason = "linkRefused" | "tokenRefused" | "expired" | "unreachable";

export type Session =
  | { readonly type: "starting" }
  | { readonly type: "signedIn"; readonly user: string }
  | { readonly type: "signedOut"; readonly reason?: SignOutReason | undefined };

export const session = signal<Session>({ type: "starting" });

/** API servers serve only HTTPS, so plain HTTP means `agent dashboard`. */
export const isLocalDashboard = location.protocol === "http:";

/**
 * A cluster token is stored only for its own tab. The `agent dashboard` session secret expires with that process, so it
 * can be shared by all tabs.
 */
const storage = isLocalDashboard ? localStorage : sessionStorage;
const storageKey = "kubun.token";

export async function startSession(): Promise<void> {
  const code = isLocalDashboard ? /^#code=(.+)/.exec(location.hash)?.[1] : undefined;
  if (code !== undefined) history.replaceState(null, "", location.pathname + location.search);
  const stored = storage.getItem(storageKey) ?? "";
  // If the browser is already signed in, do not redeem the link's one-time code. Reusing a code signs out the browser
  // that first used it, so clicking a link twice would end the session.
  const reason = await tryToken(stored);
  if (reason === undefined) return;
  if (code !== undefined) return signOutFor(await redeem(code));
  signOutFor(reason === "unreachable" ? reason : stored === "" ? "none" : "expired");
}

export async function signIn(pasted: string): Promise<void> {
  signOutFor(/^[!-~]+$/.test(pasted) ? await tryToken(pasted) : "tokenRefused");
}

export async function signOut(): Promise<void> {
  if (isLocalDashboard) await request("/session", { method: "DELETE" }).catch(() => undefined);
  storage.removeItem(storageKey);
  // Reload, so that no cluster data remains in the page's memory.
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

/** Returns undefined if sign-in succeeded. */
async function tryToken(candidate: string): Promise<SignOutReason | undefined> {
  token.value = candidate;
  try {
    const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    const { status } = await requestJson<SelfSubjectReview>(path, { method: "POST", body: {} });
    storage.setItem(storageKey, candidate);
    isTokenRejected.value = false;
    const user = status?.userInfo?.username ?? "";
    await chooseOwnNamespace(user);
    session.value = { type: "signedIn", user };
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code >= 429) return "unreachable";
    storage.removeItem(storageKey);
    return "tokenRefused";
  }
}

/** A ServiceAccount that cannot see the whole cluster starts in its own namespace. */
async function chooseOwnNamespace(user: string): Promise<void> {
  const [, own] = /^system:serviceaccount:([^:]+):/.exec(user) ?? [];
  if (own && namespace.peek() === "" && !(await isAllowed({ verb: "list", resource: "pods" })))
    replaceRoute({ namespace: own });
}

// After the reload, the token is rejected again and the sign-in page says so.
effect(() => {
  if (isTokenRejected.value && session.peek().type === "signedIn") location.reload();
});

// Pasting a sign-in link into this page's address bar changes only the fragment, which does not reload.
addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());
