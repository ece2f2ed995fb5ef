import type { ClientInfo, PublicationContext } from "centrifuge";

/** A member is one connection of a user. A user with two tabs is two members. */
export interface Member<Info = unknown> {
  /** The ID of the user, or an empty string for an anonymous client. */
  user: string;
  /** The ID of the connection. */
  client: string;
  /** The claim `info` of the member's connection token. */
  info?: Info;
  /** The claim `info` of the member's token for the key. */
  keyInfo?: unknown;
}

/** A message of a key. `T` is the type of its payload, which is not checked at run time. */
export interface Message<T = unknown, Info = unknown> {
  /** The message ID in the form of the HTTP API, such as "1797964219429-7236". */
  id: string;
  key: string;
  data: T;
  /** The approximate time of the push. */
  time: Date;
  /** The client that has published the message. A backend's message has no sender. */
  sender?: Member<Info>;
  tags?: Record<string, string>;
}

/** Converts a message ID to a Centrifuge offset. Offsets compare in the order of the messages. */
export function toOffset(id: string): number {
  const [milliseconds, counter = ""] = id.split("-");
  return Number(milliseconds + counter.padStart(4, "0"));
}

export function toMember<Info>({ user, client, connInfo, chanInfo }: ClientInfo): Member<Info> {
  return { user: user ?? "", client, info: connInfo, keyInfo: chanInfo };
}

export function toMessage<T, Info>(publication: PublicationContext): Message<T, Info> {
  const { channel: key, data, info, tags } = publication;
  // A number holds an offset exactly, but only BigInt divides and prints the offset exactly.
  const offset = BigInt(publication.offset ?? 0);
  const milliseconds = offset / 10000n;
  const id = `${milliseconds}-${offset % 10000n}`;
  return { id, key, data, time: new Date(Number(milliseconds)), sender: info && toMember(info), tags };
}
