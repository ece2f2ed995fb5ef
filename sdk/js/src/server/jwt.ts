import { required, toBase64, toUTF8 } from "./encoding.js";

export interface TokenOptions {
  /** The seconds for which the token is valid. The default is 600. */
  expiresIn?: number | undefined;
  /** What other users may see of this user, such as a name. */
  info?: unknown;
  /** Makes the token a subscription token, which opens only this key. */
  channel?: string;
  /** With "pub", the subscriber of `channel` may publish, unless a namespace sets `publish`. */
  allow?: readonly "pub"[] | undefined;
  /** The keys to which the node subscribes the connection. */
  channels?: readonly string[] | undefined;
  /** Further claims, such as aud, iss or meta. They cannot replace the claims above. */
  claims?: Record<string, unknown> | undefined;
}

/** Returns a JWT for a user, signed with HS256. The user "" is anonymous. */
export async function signToken(secret: string, user: string, options: TokenOptions) {
  const { expiresIn = 600, info, channel, allow, channels, claims } = options;
  // A token whose exp is not a number would never expire.
  if (!(Number.isFinite(expiresIn) && expiresIn > 0)) {
    throw new TypeError("gopush: expiresIn must be a number of seconds above 0");
  }
  // The node refuses the same range in its durations. Such a token would be valid for decades.
  if (expiresIn >= 1.6e9 && expiresIn < 1.99e9) {
    throw new TypeError(
      `gopush: expiresIn counts seconds from now, but ${expiresIn} looks like a Unix time`,
    );
  }
  const isAllowValid = channel && Array.isArray(allow) && allow.every((name) => name === "pub");
  if (allow !== undefined && !isAllowValid) {
    throw new TypeError('gopush: allow must be ["pub"] or [], and needs the option channel');
  }
  const now = Math.floor(Date.now() / 1000);
  const payload = {
    ...claims,
    ...(info !== undefined && { info }),
    ...(allow !== undefined && { allow }),
    ...(channels !== undefined && { channels }),
    // Without its channel, the token would be a connection token, which opens more keys.
    ...("channel" in options && { channel: required("channel", channel) }),
    sub: user === "" ? "" : required("user", user),
    iat: now,
    exp: now + Math.ceil(expiresIn),
  };
  const signed = [{ alg: "HS256", typ: "JWT" }, payload]
    .map((part) => toBase64URL(toUTF8(JSON.stringify(part))))
    .join(".");
  const key = await importHMACKey(toUTF8(secret), "sign");
  const signature = await crypto.subtle.sign("HMAC", key, toUTF8(signed));
  return `${signed}.${toBase64URL(new Uint8Array(signature))}`;
}

/** @internal */
export function importHMACKey(bytes: Uint8Array<ArrayBuffer>, usage: "sign" | "verify") {
  return crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-256" }, false, [usage]);
}

function toBase64URL(bytes: Uint8Array): string {
  return toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
