// A room is two keys: "room:NAME" for messages and presence, and "typing:NAME" for typing events.
// This file has all calls to gopush for them, and knows nothing about the page.

import { Outbox } from "../../lib/public/outbox.js";
import { sleep } from "../../lib/public/page.js";

/** @typedef {{name: string, isModerator: boolean}} Info the claim "info" of a user's token */
/** @typedef {Info & {user: string}} Person */
/** @typedef {{id: string, text: string, sender?: Person, time: Date}} Message */

const typingInterval = 2000; // milliseconds between the typing events of a user
const typingTimeout = 5000; // milliseconds after which a user is no longer shown as typing

/**
 * Returns the person that gopush names as the sender or member. It takes the name from the user's
 * token, so no client can use another name.
 * @param {import("gopush").Member<Info>} member
 * @returns {Person}
 */
function toPerson({ user, info }) {
  return { user, name: info?.name ?? user, isModerator: Boolean(info?.isModerator) };
}

export class Room {
  /** @type {Message[]} the loaded messages, oldest first */
  messages = [];
  /** @type {Person[]} the users who are in the room, sorted by name */
  members = [];
  hasEarlier = false;
  draft = "";
  /** The user's messages that the node has not confirmed yet. */
  outbox = new Outbox((post) => this.#publishOnce(post));
  /** @type {Map<string, {name: string, timer: number}>} the other users who are typing */
  typists = new Map();
  #lastTyped = 0;
  #lastRead = "";
  /** The post that was published last, and the time of the room's newest message before that. */
  #attempt = { nonce: "", since: 0 };
  #gopush;

  /**
   * @param {import("gopush").Client} gopush
   * @param {{name: string, topic: string}} description
   */
  constructor(gopush, { name, topic }) {
    this.name = name;
    this.topic = topic;
    this.#gopush = gopush;
    /** @type {import("gopush").Inbox<{text?: unknown, nonce?: unknown} | null, Info>} the messages and their unread count */
    this.inbox = gopush.inbox(`room:${name}`, { pageSize: 30 });
  }

  /**
   * Keeps the room up to date.
   * @param {string} user the ID of the page's own user
   * @param {() => void} onChange
   */
  watch(user, onChange) {
    this.inbox.watch(({ messages, hasMore, error }) => {
      if (error?.code === "unauthorized") this.messages = [];
      if (messages) {
        // The sender chooses the data, so it may be anything. A backend's message has no sender.
        this.messages = messages.toReversed().map(({ id, data, sender, time }) => ({
          id,
          text: String(data?.text ?? ""),
          sender: sender && toPerson(sender),
          time,
        }));
        this.hasEarlier = Boolean(hasMore);
      }
      onChange();
    });

    /** @type {import("gopush").Live<import("gopush").State<import("gopush").PresenceData<Info>>>} */
    const presence = this.#gopush.presence(`room:${this.name}`);
    presence.watch(({ status, users }) => {
      this.members =
        status === "live" ? users.map(toPerson).sort((a, b) => a.name.localeCompare(b.name)) : [];
      onChange();
    });

    /** @type {(isTyping: boolean) => (message: import("gopush").Message<unknown, Info>) => void} */
    const noteTyping = (isTyping) => (message) => {
      if (!message.sender || message.sender.user === user) return;
      const typist = toPerson(message.sender);
      clearTimeout(this.typists.get(typist.user)?.timer);
      this.typists.delete(typist.user);
      if (isTyping)
        this.typists.set(typist.user, {
          name: typist.name,
          timer: window.setTimeout(noteTyping(false), typingTimeout, message),
        });
      onChange();
    };
    const onGap = () => {}; // A typist disappears after a while anyway.
    this.#gopush.subscribe(`typing:${this.name}`, { onMessage: noteTyping(true), onGap });
    this.#gopush.subscribe(`room:${this.name}`, { onMessage: noteTyping(false), onGap });
  }

  /** Marks the loaded messages as read, on all devices of the user. */
  markRead() {
    const { status, unread, messages } = this.inbox.state;
    if (status === "live" && unread > 0 && messages[0]?.id !== this.#lastRead) {
      this.#lastRead = messages[0]?.id;
      this.inbox.markRead().catch(() => (this.#lastRead = "")); // The next call tries again.
    }
  }

  /**
   * Sends a message after the earlier ones. If the node refuses it, its text returns to the draft.
   * @param {string} text
   */
  async send(text) {
    this.draft = "";
    this.#lastTyped = 0;
    const post = await this.outbox.send(text);
    this.outbox.remove((other) => other === post);
    if (post.state === "sent") return;
    this.draft = `${this.draft} ${text}`.trim();
    throw post.error;
  }

  /**
   * Publishes a post, unless the room has it. A call that has lost its connection may still have
   * worked, so this first looks through all messages since the post's first attempt.
   * @param {{nonce: string, text: string}} post
   */
  async #publishOnce(post) {
    for (; ; await sleep(250)) {
      const { status, messages, hasMore } = this.inbox.state;
      if (status !== "live") continue;
      if (messages.some(({ data }) => data?.nonce === post.nonce)) return;

      const isRetry = this.#attempt.nonce === post.nonce;
      if (!isRetry) this.#attempt = { nonce: post.nonce, since: Number(messages[0]?.time ?? 0) };
      const mayBeEarlier =
        isRetry && hasMore && Number(messages.at(-1)?.time) >= this.#attempt.since;
      if (!mayBeEarlier) return this.#gopush.publish(`room:${this.name}`, post);
      this.inbox.loadMore();
    }
  }

  /**
   * Keeps the draft, and tells the other users that this user is typing.
   * @param {string} draft
   */
  type(draft) {
    this.draft = draft;
    if (Date.now() - this.#lastTyped > typingInterval) {
      this.#lastTyped = Date.now();
      this.#gopush.publish(`typing:${this.name}`, {}).catch(() => {}); // Nobody misses a lost typing event.
    }
  }
}
