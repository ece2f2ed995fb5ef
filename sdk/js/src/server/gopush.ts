import { fromBase64, required, toJSON } from "./encoding.js";
import { isTemporary } from "./errors.js";
import { type TokenOptions, signToken } from "./jwt.js";
import { BatchError, type BatchMessage, type PushOptions, type Pushed, pushAll } from "./push.js";
import type { Schemas } from "./schemas.js";
import { type CallOptions, Transport, type TransportOptions } from "./transport.js";
import { fillPath, jsonBody } from "./transport.js";
import { StreamWriter, contentTypes } from "./writer.js";

export interface GopushOptions extends TransportOptions {
  /** The node's setting jwt.hmac_secret. Only signToken needs it. */
  jwtSecret?: string | undefined;
}

export interface PageOptions extends CallOptions {
  /** The size of a page, from 1 to 1,000. The default is 100. */
  limit?: number | undefined;
  /** The value of next in the previous page. */
  after?: string | undefined;
}

export interface AuditOptions extends CallOptions {
  /** A text for the audit log. */
  reason?: string | undefined;
}

export interface StreamOptions extends CallOptions {
  /** Whether the chunks are JSON values, which is the default, or pieces of one text. */
  type?: "json" | "text" | undefined;
  /** The seconds without an append after which the node closes the stream as abandoned. */
  writerTimeout?: number | undefined;
  /** The seconds after its last use at which the stream is deleted. */
  ttl?: number | undefined;
  /** The seconds for which the writer joins chunks into one request. The default is 0.02. */
  appendInterval?: number | undefined;
}

/** A stored message. Its data is a Uint8Array if the payload is not UTF-8. */
export type StoredMessage<T> = { data: T } & Omit<
  Schemas["Message"],
  "type" | "payload" | "text" | "base64"
>;

/**
 * Gopush is a backend's client for a node or a cluster. Its methods repeat a request that fails
 * temporarily, and then throw a GopushError.
 */
export class Gopush {
  readonly #transport: Transport;
  readonly #jwtSecret: string | undefined;

  constructor(options: GopushOptions = {}) {
    if (typeof options !== "object") throw new TypeError("gopush: call new Gopush({ url })");
    this.#transport = new Transport(options);
    this.#jwtSecret = options.jwtSecret?.trim();
  }

  /** Pushes a JSON value, or the bytes of a Uint8Array. A string arrives as that string. */
  async push<T>(
    key: string,
    data: Exclude<T, undefined>,
    options: PushOptions & CallOptions = {},
  ): Promise<Pushed> {
    const [result] = await pushAll(this.#transport, [{ ...options, key, data }], options.signal);
    if ("error" in result!) throw result.error;
    return result!;
  }

  /**
   * Pushes any number of messages, and keeps the order of those with the same key. If a message
   * fails, it throws a BatchError that has the result of each message.
   */
  async pushBatch(
    messages: readonly BatchMessage[],
    { signal }: CallOptions = {},
  ): Promise<Pushed[]> {
    const results = await pushAll(this.#transport, messages, signal);
    const failed = results.find((result) => "error" in result);
    if (failed) throw new BatchError(results, failed.error);
    return results as Pushed[];
  }

  /** Returns a page of stored messages. With reverse, pass next as before instead of after. */
  async messages<T = unknown>(
    key: string,
    options: PageOptions & { before?: string | undefined; reverse?: boolean | undefined } = {},
  ): Promise<{ messages: StoredMessage<T>[]; next?: string }> {
    const { after, before, limit, reverse, signal } = options;
    const request = { path: { key }, query: { after, before, limit, reverse }, signal };
    const page = await this.#transport.call("get", "/v1/keys/{key}/messages", request);
    const messages = page.messages.map(({ type, payload, text, base64 = "", ...rest }) => {
      const data = type === "json" ? payload : type === "text" ? text : fromBase64(base64);
      return { ...rest, data: data as T };
    });
    return { ...page, messages };
  }

  /** Deletes the messages with the given IDs. An empty list deletes nothing. */
  async deleteMessages(
    key: string,
    ids: readonly string[],
    { reason, signal }: AuditOptions = {},
  ): Promise<Schemas["Deleted"]> {
    let deleted = 0;
    for (const id of inGroups("ID", ids)) {
      const request = { path: { key }, query: { id, reason }, signal };
      deleted += (await this.#transport.call("delete", "/v1/keys/{key}/messages", request)).deleted;
    }
    return { deleted };
  }

  /** Deletes all stored messages of a key. */
  async deleteAllMessages(key: string, options: AuditOptions = {}): Promise<Schemas["Deleted"]> {
    return this.#transport.call("delete", "/v1/keys/{key}/messages", audited({ key }, options));
  }

  /** Returns the numbers of subscribers and stored messages of a key. */
  async keyInfo(key: string, { signal }: CallOptions = {}): Promise<Schemas["KeyInfo"]> {
    return this.#transport.call("get", "/v1/keys/{key}", { path: { key }, signal });
  }

  /** Returns a page of the members of a key. */
  async presence(key: string, options: PageOptions = {}): Promise<Schemas["MemberPage"]> {
    const { after, limit, signal } = options;
    const request = { path: { key }, query: { after, limit }, signal };
    return this.#transport.call("get", "/v1/keys/{key}/presence", request);
  }

  /** Returns a JWT with which a client connects as a user. It sends no request. */
  async signToken(user: string, options: TokenOptions = {}): Promise<string> {
    if (!this.#jwtSecret) {
      throw new TypeError("gopush: signToken needs the option jwtSecret of new Gopush");
    }
    return signToken(this.#jwtSecret, user, options);
  }

  /** Registers a token that opens one key. Unlike a JWT, such a token can be revoked alone. */
  async registerToken(
    key: string,
    { token, user, lifetime, signal }: Schemas["TokenRequest"] & CallOptions = {},
  ): Promise<Schemas["RegisteredToken"]> {
    const request = { path: { key }, body: { token, user, lifetime }, signal };
    return this.#transport.call("post", "/v1/keys/{key}/tokens", request);
  }

  /** Revokes a registered token, and closes the connections that use it. */
  async revokeToken(
    key: string,
    token: string,
    options: AuditOptions = {},
  ): Promise<Schemas["Revoked"]> {
    const request = { ...audited({ key }, options), body: { token: required("token", token) } };
    return this.#transport.call("delete", "/v1/keys/{key}/tokens", request);
  }

  /** Revokes all registered tokens of a key, and closes the connections that use them. */
  async revokeAllTokens(key: string, options: AuditOptions = {}): Promise<Schemas["Revoked"]> {
    return this.#transport.call("delete", "/v1/keys/{key}/tokens", audited({ key }, options));
  }

  /** Returns whether a user is online, and the user's connections. */
  async user(user: string, { signal }: CallOptions = {}): Promise<Schemas["UserDetails"]> {
    return this.#transport.call("get", "/v1/users/{user}", { path: { user }, signal });
  }

  /** Returns which of up to 10,000 users are online, and when the others were last seen. */
  async usersOnline(
    users: readonly string[],
    { signal }: CallOptions = {},
  ): Promise<Schemas["UserStatuses"]> {
    const body = { users: users.map((user) => required("user", user)) };
    return this.#transport.call("post", "/v1/users/online", { body, signal });
  }

  /** Closes the connections of a user. The user's tokens stay valid. */
  async disconnectUser(
    user: string,
    options: AuditOptions & { client?: string; code?: number; text?: string } = {},
  ): Promise<Schemas["Closed"]> {
    const { client, code, text, reason, signal } = options;
    const request = { path: { user }, query: { client, code, text, reason }, signal };
    return this.#transport.call("delete", "/v1/users/{user}/connections", request);
  }

  /**
   * Bans a user: it revokes all tokens that were issued so far, and closes the user's connections.
   * Repeat it later if the result has the member missing.
   */
  async revokeUser(user: string, options: AuditOptions = {}): Promise<Schemas["Closed"]> {
    return this.#transport.call("delete", "/v1/users/{user}/tokens", audited({ user }, options));
  }

  /** Bans a user and erases the user's data. Repeat it if the result has the member missing. */
  async eraseUser(user: string, options: AuditOptions = {}): Promise<Schemas["Erased"]> {
    return this.#transport.call("delete", "/v1/users/{user}", audited({ user }, options));
  }

  /** Returns a page of the positions of devices and the read markers of users in a key. */
  async receipts(
    key: string,
    { user, after, limit, signal }: PageOptions & { user?: string } = {},
  ): Promise<Schemas["ReceiptPage"]> {
    const request = { path: { key }, query: { user, after, limit }, signal };
    return this.#transport.call("get", "/v1/keys/{key}/receipts", request);
  }

  /** Removes the positions and the Web Push subscriptions of a user in a key. */
  async removeReceipts(
    key: string,
    user: string,
    { reason, signal }: AuditOptions = {},
  ): Promise<Schemas["RemovedReceipts"]> {
    const request = { path: { key }, query: { user: required("user", user), reason }, signal };
    return this.#transport.call("delete", "/v1/keys/{key}/receipts", request);
  }

  /** Marks the messages up to an ID as read for a user. Without an ID, it marks all of them. */
  async markRead(
    key: string,
    user: string,
    id?: string,
    { signal }: CallOptions = {},
  ): Promise<Schemas["Position"]> {
    const request = { path: { key }, query: { user: required("user", user), id }, signal };
    return this.#transport.call("post", "/v1/keys/{key}/receipts", request);
  }

  /** Returns the unread count of a user in each of the keys, in their order. */
  async unread(
    user: string,
    keys: readonly string[],
    { signal }: CallOptions = {},
  ): Promise<Schemas["UnreadCount"][]> {
    const counts = [];
    for (const group of inGroups("key", keys)) {
      const request = { path: { user }, body: { keys: group }, signal };
      const page = await this.#transport.call("post", "/v1/users/{user}/unread", request);
      counts.push(...page.counts);
    }
    return counts;
  }

  /** Creates a stream, or continues an open one with the same settings, and returns its writer. */
  createStream(
    key: string,
    options: StreamOptions & { type: "text" },
  ): Promise<StreamWriter<string>>;
  createStream<T = unknown>(key: string, options?: StreamOptions): Promise<StreamWriter<T>>;
  async createStream<T>(key: string, options: StreamOptions = {}): Promise<StreamWriter<T>> {
    const { type = "json", writerTimeout, ttl, appendInterval = 0.02, signal } = options;
    if (!(appendInterval >= 0 && appendInterval < (writerTimeout || 3600))) {
      throw new TypeError("gopush: appendInterval is seconds, below writerTimeout or an hour");
    }
    if (!Object.hasOwn(contentTypes, type)) {
      throw new TypeError('gopush: the type of a stream is "json" or "text"');
    }
    const headers = new Headers({ "Content-Type": contentTypes[type] });
    if (writerTimeout !== undefined) headers.set("Stream-Writer-Timeout", String(writerTimeout));
    if (ttl !== undefined) headers.set("Stream-TTL", String(ttl));
    await this.#transport.send({ method: "PUT", path: streamPath(key), headers, signal });
    return new StreamWriter(this.#transport, streamPath(key), type, appendInterval * 1000);
  }

  /**
   * Appends one value to a JSON stream, without a writer. Any number of backends may do so. After
   * the error "unknown" the append is not repeated, because it could be stored twice.
   */
  async appendToStream(key: string, value: unknown, { signal }: CallOptions = {}): Promise<void> {
    const body = jsonBody(`[${toJSON(value)}]`);
    const call = { method: "POST", path: streamPath(key), ...body, signal };
    await this.#transport.send(call, (error) => isTemporary(error) && error.code !== "unknown");
  }

  /** Stops a stream. Its readers see the end, and its writer is notified. */
  async stopStream(key: string, { signal }: CallOptions = {}): Promise<void> {
    const headers = { "Stream-Stop": "true" };
    await this.#transport.send({ method: "POST", path: streamPath(key), headers, signal });
  }

  /** Deletes a stream. It also succeeds if the stream does not exist. */
  async deleteStream(key: string, { signal }: CallOptions = {}): Promise<void> {
    try {
      await this.#transport.send({ method: "DELETE", path: streamPath(key), signal });
    } catch (error) {
      // An earlier attempt, whose response was lost, may have deleted the stream.
      if (!["stream_not_found", "stream_deleted"].includes(Object(error).code)) throw error;
    }
  }
}

function streamPath(key: string): string {
  return fillPath("/v1/stream/{key}", { key });
}

/** Returns the arguments of a request that is written to the audit log. */
function audited<Path>(path: Path, { reason, signal }: AuditOptions) {
  return { path, query: { reason }, signal };
}

/** Checks a list of keys or IDs, and splits it into groups that fit into one request each. */
function inGroups(name: string, list: readonly string[]): string[][] {
  if (!Array.isArray(list)) throw new TypeError(`gopush: the ${name}s must be an array`);
  const values = list.map((value) => required(name, value));
  const groups = [];
  while (values.length > 0) groups.push(values.splice(0, 100));
  return groups;
}
