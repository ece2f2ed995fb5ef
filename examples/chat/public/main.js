// Signs the user in, connects to gopush, and connects the rooms to the page.

import { connect } from "gopush";
import "../../lib/public/focus.js";
import { keepTrying, showProblemsOf } from "../../lib/public/notice.js";
import { byID, callBackend, reloadAllTabs, showProblem } from "../../lib/public/page.js";
import { Room } from "./room.js";
import { describePerson, drawMembers, drawMessages, drawRooms, drawTyping } from "./view.js";

/** @typedef {{id: string, name: string, isModerator: boolean}} User */

const input = /** @type {HTMLInputElement} */ (byID("text"));

/** @param {string} notice */
function showSignIn(notice) {
  byID("chat").hidden = true;
  byID("welcome").hidden = false;
  byID("sign-in-problem").textContent = notice;
  const name = /** @type {HTMLInputElement} */ (byID("name"));
  name.focus();
  byID("sign-in").onsubmit = (event) => {
    event.preventDefault();
    callBackend("/api/sign-in", { name: name.value }).then(
      reloadAllTabs,
      (error) => (byID("sign-in-problem").textContent = error.message),
    );
  };
}

/**
 * Shows the state of the connection, and lets the user go offline and back.
 * @param {import("gopush").Client} gopush
 */
function manageConnection(gopush) {
  showProblemsOf(gopush.connection);
  gopush.connection.watch(({ status, error }) => {
    const isClosed = error?.code === "closed";
    byID("toggle-connection").textContent = isClosed ? "Go online" : "Go offline";
    byID("toggle-connection").onclick = () => (isClosed ? gopush.reconnect() : gopush.close());
    // The client reconnects by itself, unless gopush or the backend has refused the user for good.
    if (status === "failed" && !isClosed)
      showSignIn("You were signed out or removed from the chat.");
  });
  // The client signs out all tabs at once, even if the backend cannot be reached.
  byID("sign-out").onclick = () =>
    Promise.all([gopush.signOut(), callBackend("/api/sign-out", {})]).then(
      () => location.reload(),
      (error) => showSignIn(`The backend has not ended your session: ${error.message}`),
    );
}

/**
 * @param {() => Room} currentRoom
 * @param {() => void} draw
 */
function manageComposer(currentRoom, draw) {
  input.oninput = () => currentRoom().type(input.value);
  byID("composer").onsubmit = (event) => {
    event.preventDefault();
    input.focus();
    if (!/[^\s\p{Default_Ignorable_Code_Point}]/u.test(input.value)) return; // It looks blank.
    showProblem(null);
    currentRoom().send(input.value.trim()).catch(showProblem).finally(draw);
    draw();
    byID("scroller").scrollTop = 0;
  };
}

/** @param {{user: User, rooms: {name: string, topic: string}[], url: string}} session */
function showChat({ user, rooms: descriptions, url }) {
  const gopush = connect({ url, token: async () => (await callBackend("/api/token")).token });
  gopush.setUser(user.id);
  const rooms = descriptions.map((description) => new Room(gopush, description));
  const currentRoom = () => rooms.find((room) => `#${room.name}` === location.hash) ?? rooms[0];

  /** @param {import("./room.js").Person} person */
  function findRemove(person) {
    return user.isModerator && person.user !== user.id
      ? () => callBackend("/api/remove", { user: person.user }).catch(showProblem)
      : null;
  }

  function draw() {
    const room = currentRoom();
    if (!document.hidden) room.markRead();
    if (input.value !== room.draft) input.value = room.draft;
    drawRooms(rooms, room);
    drawMessages(room);
    drawTyping([...room.typists.values()].map(({ name }) => name));
    drawMembers(room.members, findRemove);
  }

  byID("chat").hidden = false;
  byID("me").replaceChildren(...describePerson(user));
  byID("earlier").onclick = () => currentRoom().inbox.loadMore();
  window.onhashchange = document.onvisibilitychange = draw;
  rooms.forEach((room) => room.watch(user.id, draw));
  manageConnection(gopush);
  manageComposer(currentRoom, draw);
  input.focus();
}

const session = await keepTrying((signal) => callBackend("/api/session", null, signal));
if (session.user) {
  showChat(session);
} else {
  showSignIn("");
}
