/** Gitea, as a registry that requires a login and as an OpenID Connect provider. */
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { cachedCondaBinary } from "#scripts/tools.ts";
import { freePort } from "../support/free-ports.ts";
import { asNobody, sharedDirectory, startProgram } from "./programs.ts";

export const giteaUser = { username: "ada", password: "correct-horse" };

/** Serves `git.example` with `public.crt` and `private.key` of the directory `certificates`. */
export async function startGitea(certificates: string, address = "127.0.0.1") {
  const directory = sharedDirectory();
  const port = freePort();
  const host = `git.example:${port}`;
  const settings = `
    [server]
    PROTOCOL = https
    HTTP_ADDR = ${address}
    HTTP_PORT = ${port}
    ROOT_URL = https://${host}/
    CERT_FILE = ${certificates}/public.crt
    KEY_FILE = ${certificates}/private.key
    DISABLE_SSH = true
    OFFLINE_MODE = true
    [database]
    DB_TYPE = sqlite3
    [security]
    INSTALL_LOCK = true
    [service]
    REQUIRE_SIGNIN_VIEW = true
    [cron.update_checker]
    ENABLED = false`;
  writeFileSync(join(directory, "settings"), settings, { mode: 0o644 });
  const config = join(directory, "app.ini");
  await mustRun([...asNobody, "cp", join(directory, "settings"), config]);
  const binary = cachedCondaBinary("gitea")!;
  const gitea = [...asNobody, binary, "--work-path", directory, "--config", config];
  const env = { HOME: directory, USER: "nobody", PATH: `${dirname(binary)}:${process.env.PATH}` };
  const { username, password } = giteaUser;
  await mustRun([...gitea, "migrate"], { env });
  const user = [
    `--username=${username}`,
    `--password=${password}`,
    "--email=ada@example.com",
    "--must-change-password=false",
  ];
  await mustRun([...gitea, "admin", "user", "create", ...user], { env });
  const program = await startProgram([...gitea, "web"], port, env);

  const cookies = new Bun.CookieMap();
  async function request(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = new Headers(init.headers);
    headers.set("host", host);
    headers.set("cookie", Array.from(cookies, ([name, value]) => `${name}=${value}`).join("; "));
    const options = { redirect: "manual", proxy: false, tls: { rejectUnauthorized: false } } as const;
    const response = await fetch(`https://127.0.0.1:${port}${path}`, { ...init, ...options, headers });
    for (const line of response.headers.getSetCookie()) cookies.set(Bun.Cookie.parse(line));
    return response;
  }
  const submit = (path: string, fields: Record<string, string>) =>
    request(path, { method: "POST", body: new URLSearchParams({ _csrf: cookies.get("_csrf") ?? "", ...fields }) });

  async function register(redirectUri: string) {
    const created = await request("/api/v1/user/applications/oauth2", {
      method: "POST",
      headers: { authorization: `Basic ${btoa(`${username}:${password}`)}`, "content-type": "application/json" },
      body: JSON.stringify({ name: "kubun", redirect_uris: [redirectUri], confidential_client: true }),
    });
    const { issuer } = (await (await request("/.well-known/openid-configuration")).json()) as { issuer: string };
    return { issuer, ...((await created.json()) as Record<"client_id" | "client_secret", string>) };
  }

  /** Registers a client, and signs in to it with the authorization code flow. */
  async function signIn() {
    const redirect_uri = "http://127.0.0.1:8000/";
    const { issuer, client_id, client_secret } = await register(redirect_uri);
    await request("/user/login");
    await submit("/user/login", { user_name: username, password });
    const grant = { client_id, redirect_uri, scope: "openid email", state: "s" };
    await request(`/login/oauth/authorize?response_type=code&${new URLSearchParams(grant).toString()}`);
    const granted = await submit("/login/oauth/grant", { ...grant, granted: "true" });
    const code = new URL(granted.headers.get("location")!).searchParams.get("code")!;
    const exchange = { grant_type: "authorization_code", code, client_id, client_secret, redirect_uri };
    const { id_token } = (await (await submit("/login/oauth/access_token", exchange)).json()) as { id_token: string };
    return { issuer, clientId: client_id, idToken: id_token };
  }
  return { ...program, host, register, signIn };
}
