// Draws the chat. Names and messages are always inserted as text, never as HTML.

import { drawList, drawText, keepPlace, make } from "../../lib/public/draw.js";
import { byID } from "../../lib/public/page.js";

/** @typedef {import("./room.js").Room} Room */
/** @typedef {import("./room.js").Person} Person */
/** @typedef {import("./room.js").Message} Message */

/**
 * Returns a person's initial on a colour that depends on the name.
 * @param {string} name
 */
function avatar(name) {
  const letters = [...name];
  const created = make("span", "avatar", letters[0].toUpperCase());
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
    make(
      "span",
      "person",
      make("span", "name", name),
      isModerator ? make("small", "", "Moderator") : "",
    ),
  ];
}

/**
 * @param {Room[]} rooms
 * @param {Room} current
 */
export function drawRooms(rooms, current) {
  // The links stay in the page, because the user may be pressing one.
  drawList(
    byID("rooms"),
    rooms.map(({ name }) => name),
    (name) => {
      const link = make("a", "", make("span", "hash", "#"), name, make("span", ""));
      link.id = `open-${name}`;
      link.setAttribute("href", `#${name}`);
      return make("li", "", link);
    },
  );
  for (const room of rooms) {
    const link = byID(`open-${room.name}`);
    const badge = /** @type {HTMLElement} */ (link.lastChild);
    const unread = (room !== current || document.hidden) && room.inbox.state.unread;
    link.ariaCurrent = room === current ? "page" : null;
    badge.className = unread ? "badge" : "";
    drawText(badge, unread ? String(unread) : "");
  }
  drawText(byID("room-name"), `# ${current.name}`);
  drawText(byID("room-topic"), current.topic);
  byID("text").setAttribute("placeholder", `Message #${current.name}`);
}

/**
 * @param {Person[]} members
 * @param {(person: Person) => (() => void) | null} findRemove returns the action that removes a person, if allowed
 */
export function drawMembers(members, findRemove) {
  drawText(byID("online"), members.length > 0 ? `Online · ${members.length}` : "Online");
  drawList(byID("members"), members, (person) => {
    const item = make("li", "", ...describePerson(person));
    const remove = findRemove(person);
    if (remove) {
      const button = make("button", "", "Remove");
      button.ariaLabel = `Remove ${person.name}`;
      button.onclick = remove;
      item.append(button);
    }
    return item;
  });
}

/** @param {string[]} names */
export function drawTyping(names) {
  const who = names.length > 2 ? "Several people" : names.join(" and ");
  byID("typing").textContent =
    names.length === 0 ? "" : `${who} ${names.length === 1 ? "is" : "are"} typing…`;
}

const groupMilliseconds = 5 * 60 * 1000;

/** @type {(message: Message, previous?: Message) => boolean} */
const continues = ({ sender, time }, previous) =>
  previous !== undefined &&
  previous.sender?.user === sender?.user &&
  time.getTime() - previous.time.getTime() < groupMilliseconds;

/** @param {Message & {isContinued: boolean}} message */
function messageItem({ text, sender, time, isContinued }) {
  if (!sender || isContinued) {
    return make("li", sender ? "continued" : "notice", make("p", "", text));
  }
  const clock = make(
    "time",
    "",
    time.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit" }),
  );
  return make(
    "li",
    "",
    avatar(sender.name),
    make("div", "", make("span", "name", sender.name), clock),
    make("p", "", text),
  );
}

/** @type {Room | undefined} */
let drawnRoom;

/**
 * Draws the messages of a room. The list follows new messages only while it is scrolled to its end.
 * @param {Room} room
 */
export function drawMessages(room) {
  const items = room.messages.map((message, i, all) => ({
    ...message,
    isContinued: continues(message, all[i - 1]),
  }));
  if (room !== drawnRoom) byID("scroller").scrollTop = 0;
  drawnRoom = room;
  keepPlace(byID("scroller"), () => {
    byID("earlier").hidden = !room.hasEarlier;
    byID("beginning").hidden = room.hasEarlier;
    byID("gap").hidden = !room.inbox.state.hasGap;
    drawList(byID("messages"), items, messageItem);
    drawList(byID("outbox"), room.outbox.posts, ({ text }) => make("li", "", text));
  });
}
