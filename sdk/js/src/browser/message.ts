import type { Centrifuge, ClientInfo, PublicationContext } from "centrifuge";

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
  /** The approximate time of the push. An edit does not change it. */
  time: Date;
  /** The client that has published the message. A backend's message has no sender. */
  sender?: Member<Info>;
  tags?: Record<string, string>;
  /** The message replaces the earlier messages of this name. */
  name?: string;
  /** If the message is an edit, this is the ID of its first version. */
  firstId?: string;
}

/** The members that gopush adds to a publication of the Centrifuge protocol. */
export interface Version {
  name?: string;
  first_id?: string;
  expires?: number;
}

/** A publication as the node sends it. */
export interface WirePublication
  extends Version, Pick<PublicationContext, "data" | "offset" | "tags"> {
  info?: { user: string; client: string; conn_info?: unknown; chan_info?: unknown };
}

/**
 * Makes a client pass on the members of Version. The SDK drops unknown members in a private method,
 * and has no public way to keep them. Tags cannot carry them, because any publisher may set tags.
 * For that reason, package.json names an exact version of the SDK.
 */
export function keepVersions(centrifuge: Centrifuge): void {
  const client = centrifuge as unknown as {
    _getPublicationContext(key: string, wire: Version): object;
  };
  const convert = client._getPublicationContext;
  if (!convert)
    throw new Error("gopush needs the version of centrifuge that its package.json names");
  client._getPublicationContext = (key, wire) => {
    const { name, first_id, expires } = wire;
    return Object.assign(
      convert.call(client, key, wire),
      name && { name },
      first_id && { first_id },
      expires !== undefined && { expires },
    );
  };
}

export function fromWire(channel: string, { info, ...rest }: WirePublication): Message {
  return toMessage({
    ...rest,
    channel,
    info: info && { ...info, connInfo: info.conn_info, chanInfo: info.chan_info },
  });
}

/** Converts a message ID to a Centrifuge offset. Offsets compare in the order of the messages. */
export function toOffset(id: string): number {
  const [milliseconds, counter = ""] = id.split("-");
  return Number(milliseconds + counter.padStart(4, "0"));
}

export function toMember<Info>({ user, client, connInfo, chanInfo }: ClientInfo): Member<Info> {
  return { user: user ?? "", client, info: connInfo, keyInfo: chanInfo };
}

export function toMessage<T, Info>(publication: PublicationContext & Version): Message<T, Info> {
  const { channel: key, data, info, tags, name, first_id: firstId } = publication;
  // A number holds an offset exactly, but only BigInt divides and prints the offset exactly.
  const offset = BigInt(publication.offset ?? 0);
  const id = `${offset / 10000n}-${offset % 10000n}`;
  const time = new Date(parseInt(firstId ?? id));
  return {
    id,
    key,
    data,
    time,
    sender: info && toMember(info),
    tags,
    ...(name && { name }),
    ...(firstId && { firstId }),
  };
}
