/** Fetches a connection token from the app's backend. It returns null if the user is signed out. */
export async function fetchToken(url: string, signal?: AbortSignal): Promise<string | null> {
  // The method is GET, because many frameworks demand a CSRF token for POST.
  const response = await fetch(url, { cache: "no-store", redirect: "manual", signal });
  const { status, type } = response;
  if (status === 401 || status === 403 || type === "opaqueredirect") return null;
  if (!response.ok) throw new Error(`${url} has answered with the status ${status}`);

  const body = (await response.text()).trim();
  const value = /^[{"]/.test(body) ? JSON.parse(body) : body;
  const token: unknown = typeof value === "string" ? value : value.token;
  if (token === null) return null;
  if (typeof token !== "string" || !/^[\w-]+\.[\w-]+\.[\w-]+$/.test(token))
    throw new Error(`${url} must answer with a JWT, as text or in the JSON member "token"`);
  return token;
}
