import type { Connection } from "./connection.js";
import type { State } from "./live.js";
import { toMember, type Member } from "./message.js";
import { Replica } from "./replica.js";

/** The milliseconds after which the list is loaded again, because a node may drop joins. */
const reloadInterval = 60000;

export interface PresenceData<Info = unknown> {
  /** The connections that are subscribed to the key, including this one. */
  members: Member<Info>[];
  /** One member for each user, however many tabs and devices the user has. */
  users: Member<Info>[];
}

/** Keeps the members of a key up to date until the signal aborts. */
export function followPresence(
  connection: Connection,
  key: string,
  set: (state: State) => void,
  signal: AbortSignal,
): void {
  async function load() {
    const { clients } = await connection.load(`presence of ${key}`, (centrifuge) =>
      centrifuge.presence(key),
    );
    return withUsers(Object.values(clients ?? {}).map(toMember));
  }
  const replica = new Replica(load, (state, data) => set({ ...state, ...data }), signal);
  const timer = setInterval(() => replica.refresh(true), reloadInterval);
  signal.addEventListener("abort", () => clearInterval(timer));
  connection.listen(
    key,
    {
      onState: (state) => replica.setKeyState(state, true),
      onMember: (member, hasJoined) =>
        replica.apply(({ members }) => {
          const others = members.filter(({ client }) => client !== member.client);
          return withUsers(hasJoined ? [...others, member] : others);
        }),
    },
    signal,
  );
}

function withUsers(members: Member[]): PresenceData {
  return { members, users: [...new Map(members.map((member) => [member.user, member])).values()] };
}
