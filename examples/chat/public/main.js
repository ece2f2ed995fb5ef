// Signs the user in, connects to gopush, and connects the rooms to the page.

import { Centrifuge, UnauthorizedError } from "centrifuge";
import { Room } from "./room.js";
import { byID, describePerson, drawMembers, drawMessages, drawRooms, drawTyping } from "./view.js";

/** @typedef {{id: string, name: string, isModerator: boolean}} User */

/**
 * Calls the chat's backend. A request with a body is a POST.
 * @param {string} path
 * @param {unknown} [body]
 */
async function callBackend(path, body) {
  const options = body ? { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) } : {};
  const response = await fetch(path, options);
  const result = await response.json();
  if (!response.ok) {
    // The SDK stops reconnecting after an UnauthorizedError.
    throw response.status === 401 ? new UnauthorizedError(result.error) : new Error(result.error);
  }
  return result;
}

/** @param {unknown} error */
function showProblem(error) {
  byID("problem").textContent = Object(error).message ?? "";
}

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
      () => location.reload(),
      (error) => (byID("sign-in-problem").textContent = error.message),
    );
  };
}

/**
 * Shows the state of the connection, and lets the user go offline and back.
 * @param {Centrifuge} client
 */
function manageConnection(client) {
  let wantsOffline = false;
  client.on("state", ({ newState }) => {
    byID("connection").className = newState;
    byID("connection").textContent = { connected: "Connected", connecting: "Connecting…", disconnected: "Offline" }[newState];
    byID("send").toggleAttribute("disabled", newState !== "connected");
  });
  // The SDK reconnects by itself, unless gopush or the backend has refused the user for good.
  client.on("disconnected", () => wantsOffline || showSignIn("You were signed out or removed from the chat."));
  byID("toggle-connection").onclick = () => {
    wantsOffline = !wantsOffline;
    byID("toggle-connection").textContent = wantsOffline ? "Go online" : "Go offline";
    return wantsOffline ? client.disconnect() : client.connect();
  };
  byID("sign-out").onclick = () => {
    wantsOffline = true;
    callBackend("/api/sign-out", {}).finally(() => location.reload());
  };
}

/** @param {() => Room} currentRoom */
function manageComposer(currentRoom) {
  const input = /** @type {HTMLInputElement} */ (byID("text"));
  input.oninput = () => currentRoom().reportTyping();
  byID("composer").onsubmit = (event) => {
    event.preventDefault();
    const text = input.value.trim();
    if (text !== "") {
      input.value = "";
      byID("scroller").scrollTop = byID("scroller").scrollHeight;
      currentRoom().send(text).then(
        () => showProblem(null),
        (error) => {
          input.value ||= text;
          showProblem({ message: `The message was not sent: ${error.message}.` });
        },
      );
    }
  };
}

/** @param {{user: User, rooms: {name: string, topic: string}[], endpoint: string}} session */
function showChat({ user, rooms: descriptions, endpoint }) {
  const client = new Centrifuge(endpoint, { getToken: async () => (await callBackend("/api/token")).token });
  const rooms = descriptions.map((description) => new Room(client, description, { user: user.id, onChange: draw, onError: showProblem }));
  const currentRoom = () => rooms.find((room) => `#${room.name}` === location.hash) ?? rooms[0];

  /** @param {import("./room.js").Person} person */
  function findRemove(person) {
    return user.isModerator && person.user !== user.id ? () => callBackend("/api/remove", { user: person.user }).catch(showProblem) : null;
  }

  function draw() {
    const room = currentRoom();
    room.unread = 0;
    drawRooms(rooms, room);
    drawMessages(room);
    drawTyping(room.typists);
    drawMembers(client.state === "connected" ? room.members : [], findRemove);
  }

  byID("chat").hidden = false;
  byID("me").replaceChildren(...describePerson(user));
  byID("earlier").onclick = () => currentRoom().loadEarlier().catch(showProblem);
  window.onhashchange = draw;
  client.on("state", draw);
  manageConnection(client);
  manageComposer(currentRoom);
  client.connect();
  byID("text").focus();
}

const session = await callBackend("/api/session");
if (session.user) {
  showChat(session);
} else {
  showSignIn("");
}
