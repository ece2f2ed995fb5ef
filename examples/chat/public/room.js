// A room is two keys: "room:NAME" for messages and presence, and "typing:NAME" for typing events.
// This file has all calls to the SDK for them, and knows nothing about the page.

/** @typedef {{user: string, name: string, isModerator: boolean}} Person */
/** @typedef {{id: number, text: string, sender: Person | null, time: Date}} Message */

const pageSize = 30;
const typingInterval = 2000; // milliseconds between the typing events of a user
const typingTimeout = 5000; // milliseconds after which a user is no longer shown as typing

/**
 * Returns the person that gopush names as the sender or member. It takes the name from the user's
 * token, so no client can use another name.
 * @param {import("centrifuge").ClientInfo} info
 * @returns {Person}
 */
function toPerson(info) {
  return { user: info.user, name: info.connInfo?.name ?? info.user, isModerator: Boolean(info.connInfo?.isModerator) };
}

/**
 * @param {import("centrifuge").PublicationContext} publication
 * @returns {Message}
 */
function toMessage({ offset = 0, data, info }) {
  // An offset is a message ID, which counts tenths of a microsecond since 1970. A message without
  // a sender comes from the backend.
  return { id: offset, text: String(data?.text ?? ""), sender: info ? toPerson(info) : null, time: new Date(offset / 10000) };
}

export class Room {
  /** @type {Message[]} the loaded messages, oldest first */
  messages = [];
  hasEarlier = false;
  unread = 0;
  /** @type {Map<string, Person>} the people by client ID; a user with two tabs has two entries */
  #clients = new Map();
  /** @type {Map<string, {name: string, timer: number}>} the users who are typing */
  #typists = new Map();
  /** @type {Array<() => void> | null} the joins and leaves that arrive while presence is loading */
  #changes = null;
  #lastTyped = 0;
  #epoch = "";
  #onChange;
  #subscription;
  #typing;

  /**
   * @param {import("centrifuge").Centrifuge} client
   * @param {{name: string, topic: string}} description
   * @param {{user: string, onChange: () => void, onError: (error: unknown) => void}} page
   */
  constructor(client, { name, topic }, { user, onChange, onError }) {
    this.name = name;
    this.topic = topic;
    this.#onChange = onChange;

    this.#subscription = client.newSubscription(`room:${name}`, { joinLeave: true });
    this.#subscription.on("subscribed", (event) => this.#load(event).catch(onError));
    this.#subscription.on("publication", (publication) => this.#receive(toMessage(publication)));
    this.#subscription.on("join", ({ info }) => this.#changeMembers(() => this.#clients.set(info.client, toPerson(info))));
    this.#subscription.on("leave", ({ info }) => this.#changeMembers(() => this.#clients.delete(info.client)));
    this.#subscription.subscribe();

    this.#typing = client.newSubscription(`typing:${name}`);
    this.#typing.on("publication", ({ info }) => info && info.user !== user && this.#startTyping(toPerson(info)));
    this.#typing.subscribe();
  }

  /** The users who are in the room, sorted by name. */
  get members() {
    const byUser = new Map([...this.#clients.values()].map((person) => [person.user, person]));
    return [...byUser.values()].sort((a, b) => a.name.localeCompare(b.name));
  }

  /** The names of the other users who are typing. */
  get typists() {
    return [...this.#typists.values()].map(({ name }) => name);
  }

  /** @param {string} text */
  async send(text) {
    this.#lastTyped = 0;
    await this.#subscription.publish({ text });
  }

  /** Tells the other users that this user is typing. */
  reportTyping() {
    if (Date.now() - this.#lastTyped > typingInterval) {
      this.#lastTyped = Date.now();
      this.#typing.publish({}).catch(() => {}); // Nobody misses a lost typing event.
    }
  }

  /** Loads the page of messages before the oldest loaded one. */
  async loadEarlier() {
    const since = this.messages.length > 0 ? { offset: this.messages[0].id, epoch: this.#epoch } : undefined;
    const { publications } = await this.#subscription.history({ limit: pageSize + 1, reverse: true, since });
    this.hasEarlier = publications.length > pageSize;
    this.#insert(publications.slice(0, pageSize).map(toMessage));
  }

  /**
   * Loads the state of the room. After a reconnect, gopush sends the missed messages by itself. Only
   * if some of them have expired must the room start again from the history.
   * @param {import("centrifuge").SubscribedContext} event
   */
  async #load({ recovered, streamPosition }) {
    this.#epoch = streamPosition?.epoch ?? "";
    if (!recovered) {
      this.messages = [];
    }
    await Promise.all([this.messages.length === 0 && this.loadEarlier(), this.#loadMembers()]);
  }

  async #loadMembers() {
    /** @type {Array<() => void>} */
    const changes = (this.#changes = []);
    try {
      const { clients } = await this.#subscription.presence();
      this.#clients = new Map(Object.entries(clients).map(([client, info]) => [client, toPerson(info)]));
    } finally {
      // The list may be older than the joins and leaves that have arrived meanwhile.
      this.#changes = null;
      changes.forEach((change) => change());
      this.#onChange();
    }
  }

  /** @param {() => void} change */
  #changeMembers(change) {
    this.#changes?.push(change);
    change();
    this.#onChange();
  }

  /** @param {Message} message */
  #receive(message) {
    this.unread++;
    this.#stopTyping(message.sender?.user ?? "");
    this.#insert([message]);
  }

  /**
   * Adds messages. A message can arrive both live and in the history, so its ID decides.
   * @param {Message[]} messages
   */
  #insert(messages) {
    const byID = new Map([...this.messages, ...messages].map((message) => [message.id, message]));
    this.messages = [...byID.values()].sort((a, b) => a.id - b.id);
    this.#onChange();
  }

  /** @param {Person} person */
  #startTyping({ user, name }) {
    clearTimeout(this.#typists.get(user)?.timer);
    this.#typists.set(user, { name, timer: window.setTimeout(() => this.#stopTyping(user), typingTimeout) });
    this.#onChange();
  }

  /** @param {string} user */
  #stopTyping(user) {
    clearTimeout(this.#typists.get(user)?.timer);
    if (this.#typists.delete(user)) {
      this.#onChange();
    }
  }
}
