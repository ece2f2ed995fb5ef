// Draws the chat. Names and messages are always inserted as text, never as HTML.

import { byID } from "../../lib/public/page.js";

/** @typedef {import("./room.js").Room} Room */
/** @typedef {import("./room.js").Person} Person */
/** @typedef {import("./room.js").Message} Message */

/**
 * @param {string} tag
 * @param {string} className
 * @param {...(Node | string)} children
 */
function element(tag, className, ...children) {
  const created = document.createElement(tag);
  created.className = className;
  created.append(...children);
  return created;
}

/**
 * Returns a person's initial on a colour that depends on the name.
 * @param {string} name
 */
function avatar(name) {
  const letters = [...name];
  const created = element("span", "avatar", letters[0].toUpperCase());
  created.style.setProperty(
    "--hue",
    String(letters.reduce((hue, letter) => (hue * 31 + letter.charCodeAt(0)) % 360, 7)),
  );
  created.ariaHidden = "true";
  return created;
}

/** @param {{name: string, isModerator: boolean}} person */
export function describePerson({ name, isModerator }) {
  return [
    avatar(name),
    element(
      "span",
      "person",
      element("span", "name", name),
      isModerator ? element("small", "", "Moderator") : "",
    ),
  ];
}

/** @type {WeakMap<HTMLElement, string>} what each list shows */
const shown = new WeakMap();

/**
 * Replaces the items of a list, unless it already shows the given state. So the selection stays while
 * other parts of the page change. The focus passes to the new element with the same ID.
 * @param {string} id
 * @param {unknown} state
 * @param {() => HTMLElement[]} createItems
 */
function drawList(id, state, createItems) {
  const list = byID(id);
  if (shown.get(list) !== JSON.stringify(state)) {
    shown.set(list, JSON.stringify(state));
    const focusedID = document.activeElement?.id ?? "";
    list.replaceChildren(...createItems());
    document.getElementById(focusedID)?.focus({ preventScroll: true });
  }
}

/**
 * @param {Room[]} rooms
 * @param {Room} current
 */
export function drawRooms(rooms, current) {
  const unread = rooms.map(
    (room) => (room !== current || document.hidden) && room.inbox.state.unread,
  );
  drawList("rooms", [current.name, unread], () =>
    rooms.map((room, i) => {
      const link = element(
        "a",
        "",
        element("span", "hash", "#"),
        room.name,
        unread[i] ? element("span", "badge", String(unread[i])) : "",
      );
      link.id = `open-${room.name}`;
      link.setAttribute("href", `#${room.name}`);
      link.ariaCurrent = room === current ? "page" : null;
      return element("li", "", link);
    }),
  );
  byID("room-name").textContent = `# ${current.name}`;
  byID("room-topic").textContent = current.topic;
  byID("text").setAttribute("placeholder", `Message #${current.name}`);
}

/**
 * @param {Person[]} members
 * @param {(person: Person) => (() => void) | null} findRemove returns the action that removes a person, if allowed
 */
export function drawMembers(members, findRemove) {
  byID("online").textContent = members.length > 0 ? `Online · ${members.length}` : "Online";
  drawList("members", members, () =>
    members.map((person) => {
      const item = element("li", "", ...describePerson(person));
      const remove = findRemove(person);
      if (remove) {
        const button = element("button", "", "Remove");
        button.id = `remove-${person.user}`;
        button.ariaLabel = `Remove ${person.name}`;
        button.onclick = remove;
        item.append(button);
      }
      return item;
    }),
  );
}

/** @param {string[]} names */
export function drawTyping(names) {
  const who = names.length > 2 ? "Several people" : names.join(" and ");
  byID("typing").textContent =
    names.length === 0 ? "" : `${who} ${names.length === 1 ? "is" : "are"} typing…`;
}

const groupMilliseconds = 5 * 60 * 1000;

/**
 * @param {Message} message
 * @param {Message | undefined} previous
 */
function messageItem({ text, sender, time }, previous) {
  if (!sender) {
    return element("li", "notice", element("p", "", text));
  }
  if (
    previous?.sender?.user === sender.user &&
    time.getTime() - previous.time.getTime() < groupMilliseconds
  ) {
    return element("li", "continued", element("p", "", text));
  }
  const clock = element(
    "time",
    "",
    time.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" }),
  );
  return element(
    "li",
    "",
    avatar(sender.name),
    element("div", "", element("span", "name", sender.name), clock),
    element("p", "", text),
  );
}

/** @type {{room?: Room, firstID?: string}} */
let drawn = {};

/**
 * Draws the messages of a room. The list follows new messages only while it is scrolled to its end,
 * and stays in place when earlier messages are added.
 * @param {Room} room
 */
export function drawMessages(room) {
  const { messages } = room;
  const scroller = byID("scroller");
  const { scrollTop, scrollHeight } = scroller; // scrollTop is 0 at the end, and negative above it
  byID("earlier").hidden = !room.hasEarlier;
  byID("beginning").hidden = room.hasEarlier;
  drawList("messages", [room.name, messages.map(({ id }) => id)], () =>
    messages.map((message, i) => messageItem(message, messages[i - 1])),
  );
  drawList("outbox", room.outbox, () => room.outbox.map(({ text }) => element("li", "", text)));
  if (room !== drawn.room) {
    scroller.scrollTop = 0;
  } else if (scrollTop < -40 && messages[0]?.id === drawn.firstID) {
    scroller.scrollTop = scrollTop - (scroller.scrollHeight - scrollHeight);
  }
  drawn = { room, firstID: messages[0]?.id };
}
