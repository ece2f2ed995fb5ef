openapi: 3.0.3
info:
  title: gopush
  version: 0.15.0
  description: >-
    The HTTP API of the push server gopush. Backends and operators send their requests to an admin
    listener. The operations with the tag "clients" belong to a public listener. Later versions
    may add members to any response, so ignore the members that you do not know.
  license:
    name: Apache-2.0
    url: https://www.apache.org/licenses/LICENSE-2.0
servers:
  - {url: "http://127.0.0.1:6970", description: An admin listener}
security: [{apiKey: []}, {}]
tags:
  - {name: messages, description: "Push, read and delete messages"}
  - {name: keys, description: "The tokens, members, receipts and Web Push subscriptions of a key"}
  - {name: users, description: "Find, disconnect, ban and erase users"}
  - {name: streams, description: The protocol Durable Streams}
  - {name: operators, description: Monitoring and administration}
  - {name: clients, description: "The requests of clients, to a public listener"}

paths:
  /v1/push/{key}:
    parameters:
      - $ref: "#/components/parameters/key"
    post:
      operationId: push
      tags: [messages]
      summary: Push the request body as one message
      description: >-
        Subscribers get a payload that is valid JSON as a JSON value, whatever its content type. So
        send text as a JSON string.
      parameters:
        - name: expire
          in: query
          description: The seconds for which the message is stored. With 0, it is not stored.
          schema: {type: integer, format: int64, minimum: 0}
        - name: wake_after
          in: query
          description: The seconds within which users must acknowledge the message, or be woken
          schema: {type: integer, format: int64, minimum: 0}
        - name: priority
          in: query
          schema: {$ref: "#/components/schemas/Priority"}
        - name: tag
          in: query
          description: Labels that subscribers see, each as NAME:VALUE
          schema: {type: array, items: {type: string}}
        - name: replace
          in: query
          description: A name. The message replaces the key's earlier messages of that name.
          schema: {$ref: "#/components/schemas/Name"}
        - name: edit
          in: query
          description: The ID of a message that this push corrects. It needs the right admin.
          schema: {type: string}
        - name: at
          in: query
          description: Schedules the push for this time, which needs an offset such as Z
          schema: {type: string, format: date-time}
        - name: delay
          in: query
          description: Schedules the push for so many seconds from now
          schema: {type: integer, format: int64, minimum: 0}
        - name: schedule
          in: query
          description: Names a scheduled push, which replaces the key's scheduled push of that name
          schema: {$ref: "#/components/schemas/Name"}
        - name: phone
          in: query
          description: PhoneOptions as JSON
          schema: {type: string}
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: {nullable: true}
          text/plain:
            schema: {type: string}
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pushed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/push:
    post:
      operationId: pushBatch
      tags: [messages]
      summary: Push up to 1,000 messages
      description: The status is 200 even if some messages have failed, so check each result.
      parameters:
        - $ref: "#/components/parameters/idempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Batch"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BatchResults"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/messages:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listMessages
      tags: [messages]
      summary: Read stored messages
      parameters:
        - name: after
          in: query
          description: Only messages with a higher ID
          schema: {type: string}
        - name: before
          in: query
          description: Only messages with a lower ID
          schema: {type: string}
        - $ref: "#/components/parameters/limit"
        - name: reverse
          in: query
          description: Lists the newest messages first
          schema: {type: boolean}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MessagePage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: deleteMessages
      tags: [messages]
      summary: Delete the given messages, or all messages of the key
      parameters:
        - name: id
          in: query
          description: The IDs of the messages. Without it, all messages are deleted.
          schema: {type: array, items: {type: string}}
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Deleted"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/scheduled:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listScheduled
      tags: [messages]
      summary: List the scheduled pushes of a key, in the order of their names
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduledPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: cancelScheduled
      tags: [messages]
      summary: Cancel one scheduled push, or all scheduled pushes of the key
      parameters:
        - name: name
          in: query
          description: Without it, all scheduled pushes are cancelled, which needs the right admin.
          schema: {$ref: "#/components/schemas/Name"}
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cancelled"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: getKey
      tags: [keys]
      summary: Describe a key
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyInfo"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/connections:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listKeyConnections
      tags: [operators]
      summary: List the open, closed and refused connections of a key
      parameters:
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/limit"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PastConnections"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: disconnectKey
      tags: [keys]
      summary: Disconnect the subscribers of a key, which may reconnect
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Closed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/tokens:
    parameters:
      - $ref: "#/components/parameters/key"
    post:
      operationId: registerToken
      tags: [keys]
      summary: Register a token for a key
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenRequest"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RegisteredToken"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: revokeTokens
      tags: [keys]
      summary: Revoke the token in the body, or all tokens of the key
      parameters:
        - $ref: "#/components/parameters/reason"
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RevokeRequest"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Revoked"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/presence:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listMembers
      tags: [keys]
      summary: List the members of a key
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/inbox:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: getInbox
      tags: [keys]
      summary: List messages with the marks and counts of a user, newest first
      parameters:
        - {name: user, in: query, required: true, schema: {type: string}}
        - $ref: "#/components/parameters/inboxView"
        - $ref: "#/components/parameters/inboxBefore"
        - $ref: "#/components/parameters/inboxLimit"
        - $ref: "#/components/parameters/inboxID"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/InboxPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: changeInbox
      tags: [keys]
      summary: Mark messages, or mute the key, for a user
      parameters:
        - {name: user, in: query, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/InboxChange"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/InboxState"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/receipts:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listReceipts
      tags: [keys]
      summary: List the positions of devices and the read markers of users
      parameters:
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ReceiptPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: markRead
      tags: [keys]
      summary: Mark messages as read for a user
      parameters:
        - name: user
          in: query
          required: true
          schema: {type: string}
        - name: id
          in: query
          description: >-
            The ID of the last message that was read. The default is the newest stored message.
          schema: {type: string}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Position"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: removeReceipts
      tags: [keys]
      summary: Remove the positions and Web Push subscriptions of a user, or of all users
      parameters:
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RemovedReceipts"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/webpush:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listWebPush
      tags: [keys]
      summary: List the Web Push subscriptions of a key
      parameters:
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebPushPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: removeWebPush
      tags: [keys]
      summary: Remove the Web Push subscriptions of a user, the one with an ID, or all
      parameters:
        - $ref: "#/components/parameters/onlyUser"
        - name: id
          in: query
          description: The ID of a subscription
          schema: {type: string}
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Removed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/online:
    post:
      operationId: getUsersOnline
      tags: [users]
      summary: Ask which of up to 10,000 users are online
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserList"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserStatuses"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}:
    parameters:
      - $ref: "#/components/parameters/user"
    get:
      operationId: getUser
      tags: [users]
      summary: Ask whether a user is online, and list the user's connections
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserDetails"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: eraseUser
      tags: [users]
      summary: Revoke the tokens of a user, and erase the user's data
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Erased"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/keys:
    parameters:
      - $ref: "#/components/parameters/user"
    get:
      operationId: listUserKeys
      tags: [users]
      summary: List the keys that belong to a user and have data, in byte order
      parameters:
        - name: prefix
          in: query
          description: Only keys that begin with this text are listed.
          schema: {type: string}
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserKeyPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/export:
    parameters:
      - $ref: "#/components/parameters/user"
    get:
      operationId: exportUser
      tags: [users]
      summary: Export the data of a user, without secrets
      responses:
        "200":
          description: Each line is an ExportLine. The response was cut off unless its last line has the type end.
          content:
            application/x-ndjson:
              schema: {type: string}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/unread:
    parameters:
      - $ref: "#/components/parameters/user"
    post:
      operationId: getUnread
      tags: [users]
      summary: Count the unread messages of a user in up to 100 keys
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyList"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UnreadCounts"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/phones:
    parameters:
      - $ref: "#/components/parameters/user"
    get:
      operationId: listPhones
      tags: [users]
      summary: List the phones of a user, and the browsers that are registered without a key
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PhoneList"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: addPhone
      tags: [users]
      summary: Register or renew a phone for a user
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PhoneAddress"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RegisteredPhone"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: removePhones
      tags: [users]
      summary: Remove the user's phone with an ID, the one in the body, or all
      parameters:
        - name: id
          in: query
          description: The ID of a phone
          schema: {type: string}
        - $ref: "#/components/parameters/reason"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PhoneAddress"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Removed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/phones/test:
    parameters:
      - $ref: "#/components/parameters/user"
    post:
      operationId: testPhones
      tags: [users]
      summary: Send a test notification to each phone of a user, and wait for the answers
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PhoneTest"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/phones/import:
    post:
      operationId: importPhones
      tags: [users]
      summary: Register up to 1,000 phones, except those that are registered already
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PhoneImport"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ImportedPhones"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/connections:
    parameters:
      - $ref: "#/components/parameters/user"
    delete:
      operationId: disconnectUser
      tags: [users]
      summary: Disconnect a user on all nodes
      parameters:
        - name: client
          in: query
          description: Closes only the connection with this client ID
          schema: {type: string}
        - name: code
          in: query
          description: The code for Centrifuge SDKs, from 3000 to 4999
          schema: {type: integer}
        - name: text
          in: query
          description: The text that goes with the code
          schema: {type: string}
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Closed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/tokens:
    parameters:
      - $ref: "#/components/parameters/user"
    delete:
      operationId: revokeUser
      tags: [users]
      summary: Revoke all tokens of a user, including JWTs, and disconnect the user
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Closed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/stream/{key}:
    parameters:
      - $ref: "#/components/parameters/key"
    put:
      operationId: createStream
      tags: [streams]
      summary: Create a stream
      description: >-
        The content type of the request becomes that of the stream. For an empty JSON stream, send
        an empty array or no body.
      parameters:
        - name: Stream-TTL
          in: header
          description: Deletes the stream this many seconds after its last use
          schema: {type: integer, format: int64, minimum: 0}
        - name: Stream-Expires-At
          in: header
          description: Deletes the stream at this time, in the format of RFC 3339
          schema: {type: string}
        - name: Stream-Writer-Timeout
          in: header
          description: Closes the stream after this many seconds without an append
          schema: {type: integer, format: int64, minimum: 0}
        - name: Stream-Closed
          in: header
          description: Creates a stream that is already closed
          schema: {type: boolean}
        - name: Stream-Forked-From
          in: header
          description: The path of the stream whose data a fork inherits
          schema: {type: string}
        - name: Stream-Fork-Offset
          in: header
          description: The offset up to which a fork inherits
          schema: {type: string}
        - name: Stream-Fork-Sub-Offset
          in: header
          description: The bytes or JSON values that a fork also inherits of the next append
          schema: {type: integer, format: int64}
      requestBody:
        content:
          application/json:
            schema: {nullable: true}
          text/plain:
            schema: {type: string}
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: The stream exists with the same settings.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        "201":
          description: The stream was created.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: appendToStream
      tags: [streams]
      summary: Append to a stream, close it, or stop it
      description: In a JSON stream, an array stands for its elements.
      parameters:
        - name: Stream-Closed
          in: header
          description: Closes the stream after the body
          schema: {type: boolean}
        - name: Stream-Stop
          in: header
          description: Stops the stream. The request must have no body.
          schema: {type: boolean}
        - name: Stream-Seq
          in: header
          description: Must be above the stream's previous value, compared as bytes
          schema: {type: string}
        - name: Producer-Id
          in: header
          description: The name of the writer, which makes the append safe to repeat
          schema: {type: string}
        - name: Producer-Epoch
          in: header
          description: A number that the writer raises when it restarts
          schema: {type: integer, format: int64}
        - name: Producer-Seq
          in: header
          description: The number of the request in its epoch, beginning with 0
          schema: {type: integer, format: int64}
      requestBody:
        content:
          application/json:
            schema: {nullable: true}
          text/plain:
            schema: {type: string}
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: The append of a producer was stored.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        "204":
          description: The request was applied, now or earlier.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    get:
      operationId: readStream
      tags: [streams]
      summary: Read a stream
      description: >-
        Public listeners also serve this operation, to clients that may subscribe to the key.
      parameters:
        - name: offset
          in: query
          description: An earlier Stream-Next-Offset, -1 for the start, or now for the end
          schema: {type: string}
        - name: live
          in: query
          description: Waits for data
          schema: {type: string, enum: [long-poll, sse]}
        - name: cursor
          in: query
          description: The Stream-Cursor of the previous live read
          schema: {type: string}
      responses:
        "200":
          description: The data after the offset
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
            Stream-Up-To-Date: {$ref: "#/components/headers/Stream-Up-To-Date"}
          content:
            application/json:
              schema: {type: array, items: {nullable: true}}
            text/plain:
              schema: {type: string}
            text/event-stream:
              schema: {type: string}
            application/octet-stream:
              schema: {type: string, format: binary}
        "204":
          description: A long poll has ended without data.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        "304":
          description: The data has the ETag in If-None-Match.
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    head:
      operationId: describeStream
      tags: [streams]
      summary: Get the content type and the end of a stream
      responses:
        "200":
          description: The stream exists.
          headers:
            Stream-Next-Offset: {$ref: "#/components/headers/Stream-Next-Offset"}
            Stream-Closed: {$ref: "#/components/headers/Stream-Closed"}
            Stream-Closed-Reason: {$ref: "#/components/headers/Stream-Closed-Reason"}
        default: {description: An error}
    delete:
      operationId: deleteStream
      tags: [streams]
      summary: Delete a stream
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "204":
          description: The stream was deleted.
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/me:
    get:
      operationId: getRights
      tags: [operators]
      summary: Get the name and the rights of the caller's API key
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Rights"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/status:
    get:
      operationId: getStatus
      tags: [operators]
      summary: Get the current problems and the state of each node
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Status"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/stats:
    get:
      operationId: getCharts
      tags: [operators]
      summary: Get time series
      parameters:
        - name: minutes
          in: query
          description: The length of the period, from 1 to 1,440. The default is 15.
          schema: {type: integer}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Charts"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/stats/live:
    get:
      operationId: followStats
      tags: [operators]
      summary: Follow the totals of all nodes, with one event per second
      responses:
        "200":
          description: Success
          content:
            text/event-stream:
              schema: {type: string}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/connections:
    get:
      operationId: listConnections
      tags: [operators]
      summary: List open connections
      parameters:
        - name: id
          in: query
          description: >-
            Only the connection with this ID, which is then listed with all its keys. You cannot
            combine it with node.
          schema: {type: string}
        - name: key
          in: query
          description: Only the subscribers of this key
          schema: {type: string}
        - $ref: "#/components/parameters/onlyUser"
        - name: name
          in: query
          description: Only connections whose user_name contains this text, ignoring case
          schema: {type: string}
        - name: address
          in: query
          description: >-
            Only connections from this IP address, with or without a port, or from this network
          schema: {type: string}
        - name: node
          in: query
          description: Only connections to this node
          schema: {type: string}
        - name: speaks
          in: query
          description: Only connections with this protocol, as in the field speaks of Connection
          schema: {type: string}
        - name: show
          in: query
          description: Only clients that do not read fast enough
          schema: {type: string, enum: [slow]}
        - name: sort
          in: query
          description: >-
            With pending, the most queued bytes come first, and with connected, the newest
            connections.
          schema: {type: string, enum: [pending, connected]}
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ConnectionPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/connections/{id}:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}}
    delete:
      operationId: closeConnection
      tags: [operators]
      summary: Close one connection
      parameters:
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Closed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys:
    get:
      operationId: listKeys
      tags: [operators]
      summary: List keys
      parameters:
        - name: prefix
          in: query
          description: Only keys that begin with this text
          schema: {type: string}
        - name: sort
          in: query
          schema: {type: string, enum: [name, rate]}
        - name: idle
          in: query
          description: >-
            With 1, a list that is sorted by rate also has the keys without recent pushes.
          schema: {type: string}
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/keys/{key}/groups:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listGroups
      tags: [operators]
      summary: List the consumer groups of a key
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GroupPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/sub/{key}:
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: subscribe
      tags: [operators]
      summary: Follow the messages of a key, as JSON lines or Server-Sent Events
      description: >-
        Public listeners also serve this operation, to clients that may subscribe to the key.
      parameters:
        - name: after
          in: query
          description: The ID after which the response starts, or 0 for all stored messages
          schema: {type: string}
        - name: device
          in: query
          description: The name of the device, whose saved position the response starts after
          schema: {type: string}
        - name: filter
          in: query
          description: Conditions on the tags of a message, such as ticker=AAPL
          schema: {type: array, items: {type: string}}
        - name: join_leave
          in: query
          description: With 1, the response also has joins and leaves.
          schema: {type: string}
        - name: deletions
          in: query
          description: With 1, the response also has notices of deleted messages.
          schema: {type: string}
        - name: bare
          in: query
          description: >-
            With 1, the response is Server-Sent Events, whatever the header `Accept` says, and a backend's text arrives without the JSON
            envelope, as Turbo and htmx need it. Other JSON, bytes and the messages of clients keep their envelope, in an event named `envelope`.
          schema: {type: string}
      responses:
        "200":
          description: Success
          content:
            application/x-ndjson:
              schema: {type: string}
            text/event-stream:
              schema: {type: string}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/why:
    get:
      operationId: explain
      tags: [operators]
      summary: Explain what happened to a message, or to each stored message of a key
      parameters:
        - name: key
          in: query
          required: true
          schema: {type: string}
        - name: id
          in: query
          description: The ID of the message
          schema: {type: string}
        - name: before
          in: query
          description: Without id, list only the messages before this ID
          schema: {type: string}
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/limit"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Why"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/users/{user}/notifications:
    parameters:
      - $ref: "#/components/parameters/user"
    get:
      operationId: explainUser
      tags: [operators]
      summary: Explain what happened to the recent notifications of a user
      parameters:
        - $ref: "#/components/parameters/limit"
        - name: titles
          in: query
          description: Include the titles of the messages. This needs the right admin.
          schema: {type: boolean}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserNotifications"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/audit:
    get:
      operationId: listAudit
      tags: [operators]
      summary: List administrative actions, newest first
      parameters:
        - name: key
          in: query
          description: Only actions on this key
          schema: {type: string}
        - $ref: "#/components/parameters/onlyUser"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AuditPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/drain:
    get:
      operationId: getDrain
      tags: [operators]
      summary: Get the progress of a drain
      parameters:
        - $ref: "#/components/parameters/node"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Drain"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: startDrain
      tags: [operators]
      summary: Gradually disconnect all subscribers of a node
      parameters:
        - $ref: "#/components/parameters/node"
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Drain"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: cancelDrain
      tags: [operators]
      summary: Cancel a drain
      parameters:
        - $ref: "#/components/parameters/node"
        - $ref: "#/components/parameters/reason"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Drain"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/backup:
    get:
      operationId: getBackup
      tags: [operators]
      summary: Download a backup
      responses:
        "200":
          description: Success
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/cluster:
    get:
      operationId: getCluster
      tags: [operators]
      summary: List the nodes of the cluster
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/cluster/owner:
    get:
      operationId: getOwner
      tags: [operators]
      summary: Find the node that owns a key
      parameters:
        - name: key
          in: query
          required: true
          schema: {type: string}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Owner"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/sub:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    get:
      operationId: subscribeToKeys
      tags: [clients]
      summary: Follow the messages of up to 50 keys
      security: [{clientToken: []}, {}]
      parameters:
        - name: key
          in: query
          required: true
          schema: {type: array, items: {type: string}}
        - name: after
          in: query
          description: >-
            The ID after which the response starts, once for all keys or once for each key
          schema: {type: array, items: {type: string}}
        - name: device
          in: query
          description: The name of the device, whose saved position the response starts after
          schema: {type: string}
        - name: filter
          in: query
          description: Conditions on the tags of a message, such as ticker=AAPL
          schema: {type: array, items: {type: string}}
        - name: join_leave
          in: query
          description: With 1, the response also has joins and leaves.
          schema: {type: string}
        - name: deletions
          in: query
          description: With 1, the response also has notices of deleted messages.
          schema: {type: string}
        - name: bare
          in: query
          description: >-
            With 1, the response is Server-Sent Events, whatever the header `Accept` says, and a backend's text arrives without the JSON
            envelope, as Turbo and htmx need it. Other JSON, bytes and the messages of clients keep their envelope, in an event named `envelope`.
          schema: {type: string}
        - name: token
          in: query
          description: The token, once for all keys or once for each key
          schema: {type: array, items: {type: string}}
      responses:
        "200":
          description: Success
          content:
            application/x-ndjson:
              schema: {type: string}
            text/event-stream:
              schema: {type: string}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/live:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    post:
      operationId: subscribeLivePage
      tags: [clients]
      summary: Follow the keys of a live page, as the element gopush-live does
      security: [{}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [subscriptions]
              properties:
                subscriptions:
                  type: array
                  description: The tokens with their keys. There may be 256 keys in total.
                  items:
                    type: object
                    required: [keys]
                    properties:
                      token: {type: string}
                      keys: {type: array, items: {type: string}}
                      after:
                        type: array
                        description: The ID after which the response starts, once for all keys or once for each key
                        items: {type: string}
                returning: {type: boolean, description: "The page has lost its connection, and asks when it should refresh."}
                poll: {type: boolean, description: "The response ends within a second of its first message, or after 20 seconds."}
                flush: {type: boolean, description: A ping follows each message within a second.}
      responses:
        "200":
          description: Success
          content:
            text/event-stream:
              schema: {type: string}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/ack/{key}:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: getPosition
      tags: [clients]
      summary: Get the read marker, or the position of a device
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/device"
        - $ref: "#/components/parameters/token"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Position"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: acknowledge
      tags: [clients]
      summary: Mark messages as read, or acknowledge them for a device
      security: [{clientToken: []}, {}]
      parameters:
        - name: id
          in: query
          required: true
          description: The ID of the last message that the client has handled
          schema: {type: string}
        - $ref: "#/components/parameters/device"
        - $ref: "#/components/parameters/token"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Position"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/inbox/{key}:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: getOwnInbox
      tags: [clients]
      security: [{clientToken: []}, {}]
      summary: List messages with the marks and counts of the client, newest first
      parameters:
        - $ref: "#/components/parameters/token"
        - $ref: "#/components/parameters/inboxView"
        - $ref: "#/components/parameters/inboxBefore"
        - $ref: "#/components/parameters/inboxLimit"
        - $ref: "#/components/parameters/inboxID"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/InboxPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    post:
      operationId: changeOwnInbox
      tags: [clients]
      security: [{clientToken: []}, {}]
      summary: Mark messages, or mute the key, for the client
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/InboxChange"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/InboxState"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/unread:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    post:
      operationId: getOwnUnread
      tags: [clients]
      summary: Count the client's unread messages in up to 100 keys
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyList"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OwnUnreadCounts"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/presence/{key}:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    parameters:
      - $ref: "#/components/parameters/key"
    get:
      operationId: listOwnMembers
      tags: [clients]
      summary: List the members of a key
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/token"
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberPage"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/phones:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    post:
      operationId: registerPhone
      tags: [clients]
      summary: Register or renew a phone or a browser for all keys of the client's user
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PhoneAddress"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RegisteredPhone"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: unregisterPhone
      tags: [clients]
      summary: Remove a phone or a browser
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PhoneRemoval"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Removed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/webpush:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    get:
      operationId: getWebPushKey
      tags: [clients]
      summary: Get the public key for Web Push
      security: [{clientToken: []}, {}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/WebPushKey"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

  /v1/webpush/{key}:
    servers: [{url: "http://127.0.0.1:6969", description: A public listener}]
    parameters:
      - $ref: "#/components/parameters/key"
    post:
      operationId: registerWebPush
      tags: [clients]
      summary: Register or renew a browser's subscription
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PushSubscription"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RegisteredWebPush"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}
    delete:
      operationId: unregisterWebPush
      tags: [clients]
      summary: Remove a browser's subscription
      security: [{clientToken: []}, {}]
      parameters:
        - $ref: "#/components/parameters/token"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PushSubscription"}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Removed"}
        4XX: {$ref: "#/components/responses/Refused"}
        5XX: {$ref: "#/components/responses/Failed"}

components:
  securitySchemes:
    apiKey:
      type: http
      scheme: bearer
      description: The secret of an API key. Local programs need none while the node has no API keys.
    clientToken:
      type: http
      scheme: bearer
      description: A JWT, or a registered token for the key

  parameters:
    key:
      name: key
      in: path
      required: true
      description: The key that clients subscribe to
      schema: {type: string}
    user:
      name: user
      in: path
      required: true
      description: The ID of the user
      schema: {type: string}
    onlyUser:
      name: user
      in: query
      description: Limits the request to this user
      schema: {type: string}
    limit:
      name: limit
      in: query
      description: The size of a page. The default is 100.
      schema: {type: integer, minimum: 1, maximum: 1000}
    after:
      name: after
      in: query
      description: The value of next in the previous page
      schema: {type: string}
    reason:
      name: reason
      in: query
      description: A text of up to 1,000 bytes for the audit log
      schema: {type: string}
    node:
      name: node
      in: query
      description: The name of a node. The default is the node that gets the request.
      schema: {type: string}
    device:
      name: device
      in: query
      description: The name of a device. Without it, the request is about the user's read marker.
      schema: {type: string}
    token:
      name: token
      in: query
      description: The client's token, if it is not in the header Authorization
      schema: {type: string}
    inboxView:
      name: view
      in: query
      description: The default is inbox, which leaves out archived messages. With id, it is all.
      schema: {type: string, enum: [inbox, unread, archived, all]}
    inboxBefore:
      name: before
      in: query
      description: The value of next in the previous page
      schema: {type: string}
    inboxLimit:
      name: limit
      in: query
      description: The size of a page. The default is 100, and 0 returns only the counts.
      schema: {type: integer, minimum: 0, maximum: 100}
    inboxID:
      name: id
      in: query
      description: Only the messages with these IDs
      schema: {type: array, maxItems: 100, items: {type: string}}
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: Makes the push safe to repeat. Use a different value for each request.
      schema: {type: string, minLength: 1, maxLength: 255}

  headers:
    Stream-Next-Offset:
      description: The offset at which to continue reading
      schema: {type: string}
    Stream-Up-To-Date:
      description: The response reaches the current end of the stream.
      schema: {type: boolean}
    Stream-Closed:
      description: The stream is closed.
      schema: {type: boolean}
    Stream-Closed-Reason:
      description: It is stopped or abandoned, and absent if the writer has closed the stream.
      schema: {type: string}

  responses:
    Refused:
      description: The request is invalid or not allowed. Correct it instead of repeating it.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/ErrorResponse"}
    Failed:
      description: >-
        The request has failed. After the status 503, nothing was done. After 504, the request may
        or may not have been applied. Repeat both, and a push with the same idempotency key.
      headers:
        Retry-After:
          description: The seconds to wait before the next attempt
          schema: {type: integer}
      content:
        application/json:
          schema: {$ref: "#/components/schemas/ErrorResponse"}

  schemas:
    MessageID:
      description: The ID of a message. Compare the two numbers in turn, and not the text.
      type: string
      pattern: ^\d+-\d+$
      example: 1797964219429-7236
    Missing:
      description: The nodes that did not answer, and that the result therefore does not cover
      type: array
      items: {type: string}
    Next:
      description: The parameter after for the next page. It is absent on the last page.
      type: string
    Tags:
      description: Labels that subscribers see
      type: object
      additionalProperties: {type: string}
    ErrorResponse:
      type: object
      required: [error]
      properties:
        error: {$ref: "#/components/schemas/ErrorDetails"}
    ErrorDetails:
      type: object
      required: [code, message]
      properties:
        code:
          description: Identifies the error for programs, such as bad_key
          type: string
        message:
          description: Says what is wrong and what to do
          type: string
    Name:
      description: A name that the backend chooses, of up to 255 bytes
      type: string
      minLength: 1
      maxLength: 255
    PhoneOptions:
      description: Each service's own options for the notification, of up to 2 KiB in total
      type: object
      properties:
        apns: {type: object, additionalProperties: true}
        fcm: {type: object, additionalProperties: true}
        expo: {type: object, additionalProperties: true}
    ScheduledPage:
      type: object
      required: [scheduled]
      properties:
        scheduled: {type: array, items: {$ref: "#/components/schemas/ScheduledPush"}}
        next: {$ref: "#/components/schemas/Next"}
    ScheduledPush:
      type: object
      required: [schedule, at, type, expire]
      properties:
        schedule: {$ref: "#/components/schemas/Name"}
        at: {type: string, format: date-time}
        type:
          description: Says whether the data is in payload, text or base64
          type: string
          enum: [json, text, bytes]
        payload: {nullable: true}
        text: {type: string}
        base64: {type: string, format: byte}
        expire: {type: integer, format: int64}
        wake_after: {type: integer, format: int64}
        priority: {$ref: "#/components/schemas/Priority"}
        tags: {$ref: "#/components/schemas/Tags"}
        replace: {$ref: "#/components/schemas/Name"}
        phone: {$ref: "#/components/schemas/PhoneOptions"}
    Priority:
      description: Orders notifications and webhooks in the node's queues. A campaign should be low.
      type: string
      enum: [high, low]
    Cancelled:
      type: object
      required: [cancelled]
      properties:
        cancelled:
          description: The number of pushes that will not be stored. It is 0 if it is too late.
          type: integer
    Pushed:
      description: A scheduled push has schedule and at. Any other has id, stored and subscribers.
      type: object
      properties:
        schedule: {$ref: "#/components/schemas/Name"}
        at: {type: string, format: date-time}
        id: {$ref: "#/components/schemas/MessageID"}
        stored:
          description: The message is stored durably.
          type: boolean
        subscribers:
          description: The number of connections to which the message was sent
          type: integer
        duplicate:
          description: A message with this idempotency key was stored before, and id is its ID.
          type: boolean
        warning: {type: string}
    Batch:
      type: object
      required: [messages]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/BatchMessage"}}
    BatchMessage:
      description: It has exactly one of key and keys, and exactly one of payload, text and base64.
      type: object
      properties:
        key: {type: string}
        keys: {type: array, items: {type: string}}
        payload:
          description: Any JSON value
          nullable: true
        text:
          description: Text. If it is valid JSON, subscribers get it as a JSON value.
          type: string
        base64:
          description: Binary data
          type: string
          format: byte
        expire:
          description: The seconds for which the message is stored. With 0, it is not stored.
          type: integer
          format: int64
          minimum: 0
        wake_after:
          description: The seconds within which users must acknowledge the message, or be woken
          type: integer
          format: int64
          minimum: 0
        priority: {$ref: "#/components/schemas/Priority"}
        idempotency_key: {type: string}
        tags: {$ref: "#/components/schemas/Tags"}
        replace: {$ref: "#/components/schemas/Name"}
        edit: {$ref: "#/components/schemas/MessageID"}
        at:
          description: Schedules the push for this time, which needs an offset such as Z
          type: string
          format: date-time
        delay:
          description: Schedules the push for so many seconds from now
          type: integer
          format: int64
          minimum: 0
        schedule: {$ref: "#/components/schemas/Name"}
        phone: {$ref: "#/components/schemas/PhoneOptions"}
    BatchResults:
      type: object
      required: [results]
      properties:
        results:
          description: One result for each message and key, in order
          type: array
          items: {$ref: "#/components/schemas/BatchResult"}
    BatchResult:
      description: It has either error, or id, stored and subscribers, or schedule and at.
      type: object
      required: [key]
      properties:
        key: {type: string}
        schedule: {$ref: "#/components/schemas/Name"}
        at: {type: string, format: date-time}
        id: {$ref: "#/components/schemas/MessageID"}
        stored: {type: boolean}
        subscribers: {type: integer}
        duplicate: {type: boolean}
        warning: {type: string}
        error: {$ref: "#/components/schemas/ErrorDetails"}
    MessagePage:
      type: object
      required: [messages]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/Message"}}
        next:
          description: The parameter after for the next page, or before if the order is reversed
          type: string
    Message:
      type: object
      required: [id, type]
      properties:
        id: {$ref: "#/components/schemas/MessageID"}
        type:
          description: Says whether the data is in payload, text or base64
          type: string
          enum: [json, text, bytes]
        payload: {nullable: true}
        text: {type: string}
        base64: {type: string, format: byte}
        expires:
          description: It is absent if the message is kept until it is trimmed or deleted.
          type: string
          format: date-time
        sender: {$ref: "#/components/schemas/ClientInfo"}
        tags: {$ref: "#/components/schemas/Tags"}
        name: {$ref: "#/components/schemas/Name"}
        first_id: {$ref: "#/components/schemas/MessageID"}
    ClientInfo:
      description: A connection that has published a message, or that is a member of a key
      type: object
      required: [user, client]
      properties:
        user:
          description: It is empty if the client is anonymous.
          type: string
        client:
          description: The ID of the connection
          type: string
        info:
          description: The claim info of the connection token
          nullable: true
        key_info:
          description: The claim info of the token for the key
          nullable: true
    Deleted:
      type: object
      required: [deleted]
      properties:
        deleted: {type: integer}
    Removed:
      type: object
      required: [removed]
      properties:
        removed: {type: integer}
    KeyInfo:
      type: object
      required: [key, subscribers, stored]
      properties:
        key: {type: string}
        subscribers: {type: integer}
        stored:
          description: The number of stored messages, including expired ones that await their removal
          type: integer
        last: {$ref: "#/components/schemas/MessageID"}
        position:
          description: >-
            The ID after which a page subscribes so that it misses nothing. Request it before you read the page's data.
            Unlike last, it exists for a key without messages, and stays usable after a loss in the store.
          type: string
          pattern: ^\d+-\d+$
        expire:
          description: >-
            How many seconds a message is stored if its push does not say so; 0 if it is not stored.
          type: number
          format: double
        warning:
          description: Present if the key seems to have lost the ID of its user in the URL
          type: string
    Closed:
      type: object
      required: [closed]
      properties:
        closed:
          description: The number of closed connections
          type: integer
        missing: {$ref: "#/components/schemas/Missing"}
    TokenRequest:
      type: object
      properties:
        token:
          description: Without it, the node generates a token. It cannot be combined with user.
          type: string
        user:
          description: The user to whom the token's connections belong
          type: string
        lifetime:
          description: The seconds after its last use at which the token expires
          type: integer
          format: int64
          minimum: 0
    RegisteredToken:
      type: object
      required: [token, expires]
      properties:
        token: {type: string}
        expires:
          description: Each use of the token postpones this time.
          type: string
          format: date-time
    RevokeRequest:
      type: object
      required: [token]
      properties:
        token: {type: string}
    Revoked:
      type: object
      required: [revoked, closed]
      properties:
        revoked:
          description: The number of revoked tokens
          type: integer
        closed:
          description: The number of closed connections
          type: integer
        missing: {$ref: "#/components/schemas/Missing"}
    MemberPage:
      type: object
      required: [clients, num_clients, num_users]
      properties:
        clients: {type: array, items: {$ref: "#/components/schemas/ClientInfo"}}
        num_clients: {type: integer}
        num_users: {type: integer}
        missing: {$ref: "#/components/schemas/Missing"}
        next: {$ref: "#/components/schemas/Next"}
    Position:
      type: object
      required: [acknowledged, unread]
      properties:
        acknowledged:
          description: The ID of the last acknowledged message, or 0-0 if there is none
          type: string
        unread: {type: integer}
        more_unread:
          description: The node has stopped counting, so there are more unread messages.
          type: boolean
    InboxChange:
      type: object
      properties:
        mark: {type: string, enum: [read, unread, archived, unarchived]}
        ids:
          description: The messages that get the mark. Messages that are not stored are ignored.
          type: array
          maxItems: 100
          items: {type: string}
        seen:
          description: Marks all messages up to this ID as seen
          type: string
        mute:
          description: The time at which the mute ends, true for ever, or false to unmute
          oneOf: [{type: boolean}, {type: string, format: date-time}]
    InboxState:
      type: object
      required: [acknowledged, seen, unread, unseen]
      properties:
        acknowledged:
          description: The read marker, or 0-0 if there is none
          type: string
        seen:
          description: The ID of the last message that was seen, or 0-0 if there is none
          type: string
        unread: {type: integer}
        unseen: {type: integer}
        more_unread:
          description: The node has stopped counting, so there may be more unread messages.
          type: boolean
        muted_until:
          description: It is absent unless the key is muted. The year 9999 means for ever.
          type: string
          format: date-time
    InboxPage:
      type: object
      required: [messages, acknowledged, seen, unread, unseen]
      properties:
        messages: {type: array, items: {$ref: "#/components/schemas/InboxMessage"}}
        next:
          description: The parameter before for the next page. Even an empty page may have it.
          type: string
        acknowledged:
          description: The read marker, or 0-0 if there is none
          type: string
        seen:
          description: The ID of the last message that was seen, or 0-0 if there is none
          type: string
        unread: {type: integer}
        unseen: {type: integer}
        more_unread:
          description: The node has stopped counting, so there may be more unread messages.
          type: boolean
        muted_until:
          description: It is absent unless the key is muted. The year 9999 means for ever.
          type: string
          format: date-time
    InboxMessage:
      description: A Message with the marks of one user
      type: object
      required: [id, type, read, archived]
      properties:
        id: {$ref: "#/components/schemas/MessageID"}
        type: {type: string, enum: [json, text, bytes]}
        payload: {nullable: true}
        text: {type: string}
        base64: {type: string, format: byte}
        expires: {type: string, format: date-time}
        sender: {$ref: "#/components/schemas/ClientInfo"}
        tags: {$ref: "#/components/schemas/Tags"}
        name: {type: string}
        first_id: {$ref: "#/components/schemas/MessageID"}
        read: {type: boolean}
        archived: {type: boolean}
    KeyList:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {type: string}}
    UnreadCounts:
      type: object
      required: [counts]
      properties:
        counts:
          description: One count for each key, in order
          type: array
          items: {$ref: "#/components/schemas/UnreadCount"}
    UnreadCount:
      type: object
      required: [key, acknowledged, unread]
      properties:
        key: {type: string}
        acknowledged:
          description: The ID of the last acknowledged message, or 0-0 if there is none
          type: string
        unread: {type: integer}
        more_unread:
          description: The node has stopped counting, so there are more unread messages.
          type: boolean
    OwnUnreadCounts:
      type: object
      required: [counts]
      properties:
        counts:
          description: One count for each key, in order
          type: array
          items: {$ref: "#/components/schemas/OwnUnreadCount"}
    OwnUnreadCount:
      description: It has either error, or the members of UnreadCount.
      type: object
      required: [key]
      properties:
        key: {type: string}
        acknowledged: {type: string}
        unread: {type: integer}
        more_unread: {type: boolean}
        error: {$ref: "#/components/schemas/ErrorDetails"}
    ReceiptPage:
      type: object
      required: [receipts]
      properties:
        receipts: {type: array, items: {$ref: "#/components/schemas/Receipt"}}
        next: {$ref: "#/components/schemas/Next"}
    Receipt:
      description: The position of a device or, without device, the read marker of a user
      type: object
      required: [acknowledged, time, unread]
      properties:
        user: {type: string}
        token:
          description: Identifies a token without a user, but does not reveal it
          type: string
        device: {type: string}
        acknowledged:
          description: The ID of the last acknowledged message, or 0-0 if there is none
          type: string
        time:
          description: When the ID was acknowledged
          type: string
          format: date-time
          nullable: true
        unread: {type: integer}
        more_unread:
          description: The node has stopped counting, so there are more unread messages.
          type: boolean
    RemovedReceipts:
      type: object
      required: [deleted]
      properties:
        deleted:
          description: The number of positions
          type: integer
        deleted_webpush:
          description: The number of Web Push subscriptions
          type: integer
        missing: {$ref: "#/components/schemas/Missing"}
    WebPushPage:
      type: object
      required: [subscriptions]
      properties:
        subscriptions: {type: array, items: {$ref: "#/components/schemas/WebPushSubscription"}}
        next: {$ref: "#/components/schemas/Next"}
    WebPushSubscription:
      type: object
      required: [id, service, renewed, expires]
      properties:
        id: {type: string}
        user: {type: string}
        service:
          description: The host of the push service
          type: string
        renewed: {type: string, format: date-time}
        expires: {type: string, format: date-time}
    PhoneAddress:
      description: It has app and token, or is the JSON of a browser's PushSubscription.
      type: object
      properties:
        app:
          description: The name of a phone_app
          type: string
        token:
          description: The token that APNs, FCM or Expo has given to the app
          type: string
        endpoint: {type: string}
        expirationTime: {type: number, format: double, nullable: true}
        keys: {$ref: "#/components/schemas/PushSubscriptionKeys"}
        signed_in:
          description: >-
            The user has just signed in, and is notified again after a revocation. Only a backend's
            registration can say so.
          type: boolean
    PhoneRemoval:
      description: It has a secret, or app and token, or an endpoint. A secret needs no credential.
      type: object
      properties:
        secret: {type: string}
        app: {type: string}
        token: {type: string}
        endpoint: {type: string}
    RegisteredPhone:
      type: object
      required: [id, secret, expires]
      properties:
        id: {type: string}
        secret:
          description: Removes this registration. A renewal keeps it.
          type: string
        expires: {type: string, format: date-time}
        warning:
          description: Why messages will not notify the phone
          type: string
    PhoneList:
      type: object
      required: [phones]
      properties:
        phones: {type: array, items: {$ref: "#/components/schemas/Phone"}}
    Phone:
      type: object
      required: [id, service, token, renewed, expires]
      properties:
        id:
          description: The SHA-256 hash of the token or endpoint, in hexadecimal
          type: string
        app:
          description: It is absent for a browser.
          type: string
        service:
          description: It is apns, fcm, expo or webpush, or empty if the app is no longer configured.
          type: string
        token:
          description: A short part of the token, or the host of a browser's push service
          type: string
        renewed: {type: string, format: date-time}
        expires: {type: string, format: date-time}
    PhoneImport:
      type: object
      required: [phones]
      properties:
        phones: {type: array, items: {$ref: "#/components/schemas/PhoneOfUser"}}
    PhoneOfUser:
      type: object
      required: [user, app, token]
      properties:
        user: {type: string}
        app: {type: string}
        token: {type: string}
    ImportedPhones:
      type: object
      required: [imported, skipped, refused]
      properties:
        imported: {type: integer}
        skipped:
          description: The number of tokens that were registered already
          type: integer
        refused: {type: array, items: {$ref: "#/components/schemas/RefusedPhone"}}
        warning:
          description: Why messages will not notify some of the phones
          type: string
    RefusedPhone:
      type: object
      required: [index, message]
      properties:
        index:
          description: The place of the phone in the request, counted from 0
          type: integer
        message: {type: string}
    PhoneTest:
      type: object
      required: [results]
      properties:
        results: {type: array, items: {$ref: "#/components/schemas/PhoneTestResult"}}
    PhoneTestResult:
      type: object
      required: [id, service, token, outcome]
      properties:
        id:
          description: The SHA-256 hash of the token or endpoint, in hexadecimal
          type: string
        app:
          description: It is absent for a browser.
          type: string
        service:
          description: It is apns, fcm, expo or webpush, or empty if the app is no longer configured.
          type: string
        token:
          description: A short part of the token, or the host of a browser's push service
          type: string
        outcome:
          description: It is accepted, gone (the token is dead), refused or failed.
          type: string
        status:
          description: The HTTP status of the service, if it has answered
          type: integer
        reason:
          description: The service's own word for the failure, such as BadDeviceToken
          type: string
        error: {type: string}
        remedy: {type: string}
    WebPushKey:
      type: object
      required: [public_key]
      properties:
        public_key: {type: string}
    PushSubscription:
      description: The JSON of a browser's PushSubscription. To remove it, endpoint is enough.
      type: object
      required: [endpoint]
      properties:
        endpoint: {type: string}
        expirationTime: {type: number, format: double, nullable: true}
        keys: {$ref: "#/components/schemas/PushSubscriptionKeys"}
    PushSubscriptionKeys:
      type: object
      required: [p256dh, auth]
      properties:
        p256dh: {type: string}
        auth: {type: string}
    RegisteredWebPush:
      type: object
      required: [id, expires]
      properties:
        id: {type: string}
        expires: {type: string, format: date-time}
    UserList:
      type: object
      required: [users]
      properties:
        users: {type: array, items: {type: string}}
    UserStatuses:
      type: object
      required: [users]
      properties:
        users: {type: array, items: {$ref: "#/components/schemas/UserStatus"}}
        missing: {$ref: "#/components/schemas/Missing"}
        last_seen_error:
          description: The store did not answer, so offline users may lack last_seen.
          type: string
    UserStatus:
      type: object
      required: [user, online, last_seen]
      properties:
        user: {type: string}
        online: {type: boolean}
        last_seen:
          description: When the user last had a connection, or null if that is not known
          type: string
          format: date-time
          nullable: true
    UserDetails:
      type: object
      required: [user, online, last_seen, connections]
      properties:
        user: {type: string}
        online: {type: boolean}
        last_seen:
          description: When the user last had a connection, or null if that is not known
          type: string
          format: date-time
          nullable: true
        connections: {type: array, items: {$ref: "#/components/schemas/Connection"}}
        next:
          description: The parameter after with which GET /v1/connections lists further connections
          type: string
        missing: {$ref: "#/components/schemas/Missing"}
        last_seen_error:
          description: The store did not answer, so offline users may lack last_seen.
          type: string
        erasure_pending:
          description: An erasure of the user has not finished yet.
          type: boolean
    UserKeyPage:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {type: string}}
        next: {$ref: "#/components/schemas/Next"}
        incomplete:
          description: Old keys may be missing, because the nodes are still entering them into their index.
          type: boolean
    ExportLine:
      type: object
      required: [type, data]
      properties:
        type:
          description: The kind of data, such as user, message, position or end
          type: string
        key: {type: string}
        data:
          description: An object whose members depend on the type
    Erased:
      type: object
      required: [closed, deleted]
      properties:
        closed:
          description: The number of closed connections
          type: integer
        deleted:
          description: The number of deleted positions
          type: integer
        missing: {$ref: "#/components/schemas/Missing"}
        pending:
          description: Some data remains, and the nodes delete it by themselves.
          type: boolean
        warning:
          description: Names the namespaces in which keys of the user remain
          type: string

    # The body of a webhook. Each event is also a message of the key $gopush:events.
    Events:
      type: object
      required: [events]
      properties:
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
    Event:
      description: Later versions may add types, so ignore an event whose type you do not know.
      oneOf:
        - $ref: "#/components/schemas/UserEvent"
        - $ref: "#/components/schemas/KeyEvent"
        - $ref: "#/components/schemas/UnacknowledgedEvent"
        - $ref: "#/components/schemas/AbandonedEvent"
        - $ref: "#/components/schemas/PhoneEvent"
        - $ref: "#/components/schemas/LostEvent"
      discriminator:
        propertyName: type
        mapping:
          user.online: "#/components/schemas/UserEvent"
          user.offline: "#/components/schemas/UserEvent"
          key.occupied: "#/components/schemas/KeyEvent"
          key.vacated: "#/components/schemas/KeyEvent"
          message.unacknowledged: "#/components/schemas/UnacknowledgedEvent"
          stream.abandoned: "#/components/schemas/AbandonedEvent"
          phone.moved: "#/components/schemas/PhoneEvent"
          phone.removed: "#/components/schemas/PhoneEvent"
          events.lost: "#/components/schemas/LostEvent"
    UserEvent:
      description: A user's first connection has opened, or the last one has closed.
      type: object
      required: [id, type, time, user]
      properties:
        id: {type: string}
        type: {type: string, enum: [user.online, user.offline]}
        time: {type: string, format: date-time}
        user: {type: string}
    KeyEvent:
      description: A key has got its first subscriber, or has lost its last one.
      type: object
      required: [id, type, time, key]
      properties:
        id: {type: string}
        type: {type: string, enum: [key.occupied, key.vacated]}
        time: {type: string, format: date-time}
        key: {type: string}
    UnacknowledgedEvent:
      description: Users have not acknowledged a message within wake_after.
      type: object
      required: [id, type, time, key, message, last, users, size]
      properties:
        id: {type: string}
        type: {type: string, enum: [message.unacknowledged]}
        time: {type: string, format: date-time}
        key: {type: string}
        message: {$ref: "#/components/schemas/MessageID"}
        last: {$ref: "#/components/schemas/MessageID"}
        priority: {$ref: "#/components/schemas/Priority"}
        users:
          description: The users to wake. It is empty if gopush knows no user in the key.
          type: array
          items: {type: string}
        sender:
          description: The user who published the message
          type: string
        size:
          description: The length of the payload in bytes
          type: integer
        msg:
          description: The payload, if it is UTF-8 of at most 2,048 bytes
          nullable: true
        version:
          description: The ID of the edit whose text the event has, if the message was edited
          type: string
        preview:
          description: The beginning of a longer payload
          type: string
        tags: {$ref: "#/components/schemas/Tags"}
    AbandonedEvent:
      description: The writer timeout has closed a stream.
      type: object
      required: [id, type, time, key, size, last_write]
      properties:
        id: {type: string}
        type: {type: string, enum: [stream.abandoned]}
        time: {type: string, format: date-time}
        key: {type: string}
        size:
          description: The size of the stream in bytes
          type: integer
          format: int64
        last_write: {type: string, format: date-time}
    PhoneEvent:
      description: Another user has registered a phone, or its push service has reported it as dead.
      type: object
      required: [id, type, time, phone, token, user]
      properties:
        id: {type: string}
        type: {type: string, enum: [phone.moved, phone.removed]}
        time: {type: string, format: date-time}
        phone:
          description: The ID of the phone
          type: string
        app: {type: string}
        token:
          description: A short part of the token, or the host of a browser's push service
          type: string
        user: {type: string}
        previous_user: {type: string}
        reason: {type: string}
    LostEvent:
      description: The backend has missed events.
      type: object
      required: [id, type, time, reason]
      properties:
        id: {type: string}
        type: {type: string, enum: [events.lost]}
        time: {type: string, format: date-time}
        reason:
          description: It is removed, too_large, client_limit or store_loss.
          type: string
        after: {$ref: "#/components/schemas/MessageID"}
        last: {$ref: "#/components/schemas/MessageID"}
        group:
          description: The consumer group that has missed the events
          type: string

    Rights:
      type: object
      required: [rights]
      properties:
        name:
          description: The name of the API key
          type: string
        rights:
          description: Any of read, push and admin
          type: array
          items: {type: string}
        prefixes:
          description: If present, the rights apply only to the keys that begin with one of these
          type: array
          items: {type: string}
    Status:
      type: object
      required: [time, state, problems, nodes, needs, missing]
      properties:
        time:
          description: When the report was made
          type: string
          format: date-time
        state:
          description: >-
            working, or failing while there is a critical problem. A node that is down makes the
            state failing only until other nodes have taken over its keys.
          type: string
        problems:
          description: The current problems, the most important first
          type: array
          items: {$ref: "#/components/schemas/Problem"}
        nodes:
          description: The nodes, sorted by name
          type: array
          items: {$ref: "#/components/schemas/NodeStatus"}
        needs:
          description: The state of the store, and of a cluster's registry
          type: array
          items: {$ref: "#/components/schemas/Dependency"}
        space: {$ref: "#/components/schemas/Space"}
        missing: {$ref: "#/components/schemas/Missing"}
    Problem:
      type: object
      required: [code, level, node, since, text, do]
      properties:
        code:
          description: The kind of problem, such as disk_nearly_full
          type: string
        level:
          description: critical, warning or note
          type: string
        node:
          description: The affected node. It is empty if the problem affects all nodes.
          type: string
        since:
          description: When the problem began
          type: string
          format: date-time
        text:
          description: The problem and its consequences
          type: string
        do:
          description: What the operator should do
          type: string
    NodeStatus:
      type: object
      required: [name, address, state, version, started, connections, pushes, deliveries, p50_ms,
        p99_ms, queued_bytes, queued_max_bytes, cpu, memory_bytes, share]
      properties:
        name:
          description: The name of the node
          type: string
        address:
          description: The address of its admin listener
          type: string
        state:
          description: serving, draining, drained or not_ready
          type: string
        version:
          description: Its version of gopush
          type: string
        started:
          description: When its process started
          type: string
          format: date-time
        connections:
          description: >-
            The number of client connections. Unlike the metric gopush_connections, it excludes
            links between nodes and open consoles.
          type: integer
          format: int64
        pushes:
          description: Pushes per second
          type: number
          format: double
        deliveries:
          description: Deliveries to subscribers per second
          type: number
          format: double
        p50_ms:
          description: >-
            The median of the time from a push until the message is written to the subscribers'
            sockets. It is null if nothing was delivered, apart from catch-ups.
          type: number
          format: double
          nullable: true
        p99_ms:
          description: The 99th percentile of that time
          type: number
          format: double
          nullable: true
        queued_bytes:
          description: >-
            The memory that counts against max_memory_bytes, such as the queues of clients
          type: integer
          format: int64
        queued_max_bytes:
          description: The setting max_memory_bytes
          type: integer
          format: int64
        cpu:
          description: The number of processor cores that the node is using
          type: number
          format: double
        memory_bytes:
          description: The memory of the process
          type: integer
          format: int64
        share:
          description: The fraction of all keys that the node owns, from 0 to 1
          type: number
          format: double
    Dependency:
      type: object
      required: [name, state, text]
      properties:
        name:
          description: A disk or a server that the nodes depend on, such as disk, Redis or etcd
          type: string
        state:
          description: working or failing
          type: string
        text:
          description: The details, or the error
          type: string
    Space:
      description: >-
        An estimate of the data that clients have put into the store. It does not count the messages
        that backends push.
      type: object
      required: [capacity_bytes, free_bytes, client_bytes, share_bytes, clients, keys]
      properties:
        capacity_bytes:
          description: The size of the store. It is 0 with PostgreSQL.
          type: integer
          format: int64
        free_bytes:
          description: The free space in the store. It is 0 with PostgreSQL.
          type: integer
          format: int64
        client_bytes:
          description: How much all clients together have stored
          type: integer
          format: int64
        share_bytes:
          description: How much one client may store. With 0, there is no limit.
          type: integer
          format: int64
        clients:
          description: The clients with the most data, the largest first
          type: array
          items: {$ref: "#/components/schemas/ClientSpace"}
        keys:
          description: The keys with the most data of clients
          type: array
          items: {$ref: "#/components/schemas/KeySpace"}
    ClientSpace:
      description: A client, which is identified by its user, token or address
      type: object
      required: [bytes, kinds, at_limit]
      properties:
        user:
          description: The client's user
          type: string
        token:
          description: Identifies the token of a client without a user, and does not reveal it
          type: string
        address:
          description: The client's IP address
          type: string
        bytes:
          description: How much the client has stored
          type: integer
          format: int64
        kinds:
          description: >-
            The bytes for each kind of data: messages, deadlines, claims, groups, positions,
            webpush, last_seen and events
          type: object
          additionalProperties: {type: integer, format: int64}
        at_limit:
          description: >-
            True if the client has used four fifths of its share, or if the node has refused to
            store its data in the last minute
          type: boolean
    KeySpace:
      type: object
      required: [key, bytes]
      properties:
        key:
          description: The name of the key
          type: string
        bytes:
          description: How much clients have stored in the key
          type: integer
          format: int64
    Series:
      description: One value for each step. A value is null if there is no data for that time.
      type: array
      items: {type: number, format: double, nullable: true}
    Charts:
      description: >-
        The history of the NodeStatus fields with the same names. Counts are summed over all nodes,
        while latencies are those of the slowest node.
      type: object
      required: [from, step, pushes, deliveries, connections, p50_ms, p99_ms, closed, missing]
      properties:
        from:
          description: The start of the first step
          type: string
          format: date-time
        step:
          description: >-
            The seconds that each value covers. For periods longer than an hour, it is 60.
          type: integer
        pushes: {$ref: "#/components/schemas/Series"}
        deliveries: {$ref: "#/components/schemas/Series"}
        connections: {$ref: "#/components/schemas/Series"}
        p50_ms: {$ref: "#/components/schemas/Series"}
        p99_ms: {$ref: "#/components/schemas/Series"}
        closed:
          description: >-
            The number of connections that ended, by reason. docs/reference/protocol.md lists the
            reasons. It can include connections that ended up to 5 minutes before the period, or up
            to an hour before a period that is longer than an hour.
          type: object
          additionalProperties: {type: integer, format: int64}
        missing: {$ref: "#/components/schemas/Missing"}
    ConnectionPage:
      type: object
      required: [connections, missing]
      properties:
        connections:
          description: The open connections that match the parameters
          type: array
          items: {$ref: "#/components/schemas/Connection"}
        next: {$ref: "#/components/schemas/Next"}
        missing: {$ref: "#/components/schemas/Missing"}
    Connection:
      description: >-
        An open connection. sent_up_to is the ID of the newest message that the node has written to
        it, and is absent if there is none. If the connection subscribes to several keys and has
        messages waiting in its queue, that value is not exact: newer messages may already have been
        written.
      type: object
      required: [id, node, user, client, address, tls, connected, keys, subscriptions, queued_bytes,
        queued_messages]
      properties:
        id:
          description: The ID with which an operator selects or closes the connection
          type: string
        node:
          description: The node that holds the connection
          type: string
        user:
          description: The user. It is empty for an anonymous client.
          type: string
        user_name:
          description: The field name in the claim info of the client's token
          type: string
        client:
          description: >-
            The connection's public ID. Other clients see it in presence data, and as the sender of
            the messages that the connection publishes.
          type: string
        address:
          description: The client's address, as IP:PORT
          type: string
        speaks:
          description: >-
            The protocol: tcp, websocket, redis, centrifuge, pusher, stream (Server-Sent Events and
            JSON lines), live (the element gopush-live) or http. It is absent until the node has
            detected the protocol.
          type: string
        tls:
          description: True if the connection uses TLS
          type: boolean
        connected:
          description: When the client connected
          type: string
          format: date-time
        keys:
          description: >-
            At most three of the connection's keys, unless you select the connection by its id
          type: array
          items: {type: string}
        subscriptions:
          description: The number of all its subscriptions
          type: integer
        queued_bytes:
          description: The bytes that wait to be sent to the client
          type: integer
          format: int64
        queued_max_bytes:
          description: The setting max_pending_bytes of the connection's node
          type: integer
          format: int64
        queued_messages:
          description: The messages that wait to be sent to the client
          type: integer
        sent_up_to: {$ref: "#/components/schemas/MessageID"}
    PastConnections:
      type: object
      required: [connections, since, missing]
      properties:
        connections:
          description: The open, closed and refused connections of the key
          type: array
          items: {$ref: "#/components/schemas/PastConnection"}
        more:
          description: True if older connections were left out because of limit
          type: boolean
        members:
          description: The users of a Pusher presence channel, up to limit
          type: array
          items: {type: string}
        num_members:
          description: The number of all users of that channel
          type: integer
        since:
          description: Connections that ended before this time are not recorded.
          type: string
          format: date-time
        missing: {$ref: "#/components/schemas/Missing"}
    PastConnection:
      description: >-
        A connection of a key. The client resumed after the message resumed_after, and the node has
        sent it the messages up to sent_up_to. It has certainly received those up to
        acknowledged_up_to, and its app has sent receipts up to confirmed_up_to.
      type: object
      required: [node, user, address, speaks, connected, ended]
      properties:
        node:
          description: The node of the connection
          type: string
        user:
          description: >-
            The user. It is empty if the client is anonymous, or was refused before its user was
            known.
          type: string
        device:
          description: The name of the device
          type: string
        address:
          description: The client's address
          type: string
        speaks:
          description: The protocol, as in Connection
          type: string
        connected:
          description: When the client connected
          type: string
          format: date-time
        ended:
          description: When the connection ended. It is null while the connection is open.
          type: string
          format: date-time
          nullable: true
        reason:
          description: Why the connection ended or was refused
          type: string
        refused:
          description: >-
            The number of refused attempts to subscribe. Repeated attempts within a minute share one
            entry.
          type: integer
        resumed_after: {$ref: "#/components/schemas/MessageID"}
        sent_up_to: {$ref: "#/components/schemas/MessageID"}
        acknowledged_up_to: {$ref: "#/components/schemas/MessageID"}
        confirmed_up_to: {$ref: "#/components/schemas/MessageID"}
    KeyPage:
      type: object
      required: [keys, missing]
      properties:
        keys:
          description: The keys that have stored data or subscribers
          type: array
          items: {$ref: "#/components/schemas/KeyActivity"}
        next: {$ref: "#/components/schemas/Next"}
        missing: {$ref: "#/components/schemas/Missing"}
    KeyActivity:
      description: >-
        A key. last is the ID of the newest message that it has stored, even if that message has
        expired or was deleted.
      type: object
      required: [key, subscribers, stored, pushes]
      properties:
        key:
          description: The name of the key
          type: string
        subscribers:
          description: The number of its subscribers on all nodes
          type: integer
        stored:
          description: The number of its stored messages
          type: integer
        pushes:
          description: >-
            Pushes per second, averaged over about 20 seconds. It is 0 unless the key is among the
            busiest of its node.
          type: number
          format: double
        last: {$ref: "#/components/schemas/MessageID"}
    GroupPage:
      type: object
      required: [groups]
      properties:
        groups:
          description: The key's Redis consumer groups
          type: array
          items: {$ref: "#/components/schemas/ConsumerGroup"}
        next: {$ref: "#/components/schemas/Next"}
    ConsumerGroup:
      description: A consumer group. read_up_to is the ID of the last message that it has read.
      type: object
      required: [name, waiting, pending, consumers]
      properties:
        name:
          description: The name of the group
          type: string
        user:
          description: The user to whom the group belongs. It is absent for a shared group.
          type: string
        read_up_to: {$ref: "#/components/schemas/MessageID"}
        waiting:
          description: >-
            The number of messages that the group has not read yet, or -1 if that is unknown
          type: integer
        pending:
          description: The number of messages that the group has read but not acknowledged
          type: integer
        consumers:
          description: The number of its consumers
          type: integer
        seen:
          description: When one of its consumers last read
          type: string
          format: date-time
    Why:
      description: An Explanation if the request has an id, and otherwise Outcomes
      oneOf:
        - $ref: "#/components/schemas/Explanation"
        - $ref: "#/components/schemas/Outcomes"
    Explanation:
      description: >-
        What became of one message. The fields about receipts and notifications appear if the key's
        clients send receipts, or the message has wake_after.
      type: object
      required: [key, id, outcome, text, events, missing]
      properties:
        key:
          description: The key of the message
          type: string
        id: {$ref: "#/components/schemas/MessageID"}
        time:
          description: >-
            The time of the push. For up to ten seconds after a restart, the time in a new ID is
            ahead of the clock, and for longer after several restarts in a row. The node corrects
            that for a stored message with the default lifetime of its key. For other messages, the
            report says how much earlier the push may have been. Both last until the node restarts
            or takes over keys again.
          type: string
          format: date-time
        outcome:
          description: >-
            What became of the message: delivered, late, signal, unconfirmed, waiting, gone,
            not_stored, never_pushed or unknown. These values do not change, and docs/operate/why.md
            explains them.
          type: string
        text:
          description: The explanation. It is meant for people, and its wording may change.
          type: string
        do:
          description: What to do. It is meant for people, and its wording may change.
          type: string
        events:
          description: What happened to the message and to the key's connections, oldest first
          type: array
          items: {$ref: "#/components/schemas/Step"}
        similar:
          description: Keys with similar names, in case the key is mistyped
          type: array
          items: {type: string}
        receipt:
          description: >-
            The state that all recipients have reached: sent, acknowledged or read. It is absent
            unless the node knows that it has sent the message to every recipient.
          type: string
        receipts:
          description: >-
            The state for each user and device, beginning with the users who lack the message
          type: array
          items: {$ref: "#/components/schemas/ReceiptState"}
        more_receipts:
          description: >-
            True if receipts were left out. The totals in text still include their recipients.
          type: boolean
        notifications:
          description: >-
            The notifications that the message has caused. Those to browsers and phones appear only
            after the node's first attempt to send them.
          type: array
          items: {$ref: "#/components/schemas/Notification"}
        more_notifications:
          description: True if notifications were left out
          type: boolean
        missing: {$ref: "#/components/schemas/Missing"}
    Outcomes:
      description: What became of each message of a key
      type: object
      required: [key, messages, missing]
      properties:
        key:
          description: The name of the key
          type: string
        messages:
          description: The stored messages
          type: array
          items: {$ref: "#/components/schemas/Outcome"}
        more:
          description: >-
            True if there are older messages. To get them, pass the last ID in messages as before.
          type: boolean
        gone:
          description: Like messages, for messages that have expired or were deleted
          type: array
          items: {$ref: "#/components/schemas/Outcome"}
        note:
          description: >-
            A sentence that explains that the key's namespace stores no messages, or that the key is
            a stream
          type: string
        unused:
          description: True if the key has never had a stored message or a known subscriber
          type: boolean
        stream:
          description: "The state of a stream: open, finished, stopped, abandoned, lost or gone"
          type: string
        refusals:
          description: >-
            Refused attempts to subscribe. They are listed only if the key has no stored messages.
          type: array
          items: {$ref: "#/components/schemas/Step"}
        scheduled:
          description: The key's scheduled pushes that are still waiting
          type: array
          items: {$ref: "#/components/schemas/Step"}
        more_scheduled:
          description: True if scheduled pushes were left out
          type: boolean
        cancelled:
          description: >-
            The latest scheduled pushes that were cancelled, with the times at which they were due
          type: array
          items: {$ref: "#/components/schemas/Step"}
        missing: {$ref: "#/components/schemas/Missing"}
    Outcome:
      type: object
      required: [id, outcome, text]
      properties:
        id: {$ref: "#/components/schemas/MessageID"}
        time:
          description: The time of the push, as in Explanation
          type: string
          format: date-time
        outcome:
          description: What became of the message, as in Explanation
          type: string
        receipt:
          description: The state that all recipients have reached, as in Explanation
          type: string
        text:
          description: The explanation. It is meant for people, and its wording may change.
          type: string
    Step:
      type: object
      required: [time, text]
      properties:
        time:
          description: When it happened, or when a scheduled push is due
          type: string
          format: date-time
        node:
          description: The node on which it happened
          type: string
        text:
          description: What happened
          type: string
    ReceiptState:
      type: object
      required: [state]
      properties:
        user:
          description: The user
          type: string
        token:
          description: Identifies the token of a client without a user, and does not reveal it
          type: string
        device:
          description: >-
            The name of the device. Without it, the entry has the best state among all of the user's
            devices and tabs.
          type: string
        state:
          description: >-
            read, acknowledged, sent, waiting, missed or unknown. docs/operate/why.md explains them.
          type: string
        time:
          description: The time of the client's latest receipt, which may be for a later message
          type: string
          format: date-time
    Notification:
      description: >-
        A notification. It can cover several messages, so its message can differ from the ID that
        you asked about. While it is due, message and via are absent.
      type: object
      required: [state, time]
      properties:
        state:
          description: due, queued, accepted, failed or stored. docs/operate/why.md explains them.
          type: string
        via:
          description: "How the notification is sent: webhook, events, webpush or phone"
          type: string
        receiver:
          description: The host of the push service, or the name of the app
          type: string
        users:
          description: The users to be notified
          type: array
          items: {type: string}
        message: {$ref: "#/components/schemas/MessageID"}
        time:
          description: >-
            The deadline while the notification is due. Later it is the time of the latest attempt
            or, if that is not known, the time at which the node handled the deadline.
          type: string
          format: date-time
        status:
          description: The HTTP status of the receiver's response
          type: integer
        error:
          description: Why the latest attempt has failed
          type: string
    UserNotifications:
      type: object
      required: [user, keys, notifications, scheduled, cancelled]
      properties:
        user:
          description: The ID of the user
          type: string
        banned:
          description: >-
            When the user's tokens were revoked. It is absent if the user is not banned, or has
            signed in since.
          type: string
          format: date-time
        erased:
          description: >-
            When the last erasure of the user's data began. It also deletes the information in
            sight.
          type: string
          format: date-time
        keys:
          description: The inboxes that the report covers
          type: array
          items: {$ref: "#/components/schemas/UserKey"}
        notifications:
          description: The recent messages, newest first
          type: array
          items: {$ref: "#/components/schemas/UserNotification"}
        scheduled:
          description: The scheduled pushes, earliest first
          type: array
          items: {$ref: "#/components/schemas/UserNotification"}
        cancelled:
          description: The cancelled pushes, by the time at which they were due, latest first
          type: array
          items: {$ref: "#/components/schemas/UserNotification"}
        more:
          description: True if a list is incomplete
          type: boolean
    UserKey:
      type: object
      required: [key]
      properties:
        key:
          description: The key of the inbox
          type: string
        muted_until:
          description: >-
            Until when the user has muted the key. It is in the year 9999 if the mute has no end.
          type: string
          format: date-time
    UserNotification:
      description: >-
        A message, or a push that is scheduled or was cancelled. Only a message has id, outcome,
        sight and state.
      type: object
      required: [key, time, text]
      properties:
        key:
          description: The key of the inbox
          type: string
        id: {$ref: "#/components/schemas/MessageID"}
        time:
          description: The time of the push, or the time for which it was scheduled
          type: string
          format: date-time
        name:
          description: The push's parameter replace
          type: string
        title:
          description: The title of the message, if the request has titles=true
          type: string
        outcome:
          description: The same as in Explanation, for this user
          type: string
        sight:
          description: >-
            Whether the user has looked at the message: unseen, delivered, seen, read, archived or
            unknown
          type: string
        state:
          description: >-
            What became of its notification, such as sent or muted. docs/operate/why.md lists the
            values.
          type: string
        text:
          description: The explanation. It is meant for people, and its wording may change.
          type: string
        do:
          description: What to do. It is meant for people, and its wording may change.
          type: string
    AuditPage:
      type: object
      required: [entries, missing]
      properties:
        entries:
          description: The actions, newest first
          type: array
          items: {$ref: "#/components/schemas/AuditEntry"}
        next: {$ref: "#/components/schemas/Next"}
        missing: {$ref: "#/components/schemas/Missing"}
    AuditEntry:
      type: object
      required: [id, time, node, by, action, result]
      properties:
        id:
          description: The position of the entry in the list
          type: string
        time:
          description: When the action was done
          type: string
          format: date-time
        node:
          description: The node that recorded the action
          type: string
        by:
          description: The name of the API key that made the request
          type: string
        address:
          description: The address from which the request came
          type: string
        action:
          description: What was done, such as delete messages
          type: string
        keys:
          description: Up to 20 of the affected keys
          type: array
          items: {type: string}
        more_keys:
          description: The number of further affected keys
          type: integer
        user:
          description: The affected user
          type: string
        messages:
          description: >-
            Up to 20 IDs of the affected messages. It is absent if the action did not select
            messages.
          type: array
          items: {type: string}
        reason:
          description: The request's parameter reason
          type: string
        result:
          description: What the action did, such as the number of deleted messages
          nullable: true
    Drain:
      type: object
      required: [node, phase, told, left, rate, seconds, connections]
      properties:
        node:
          description: The name of the node
          type: string
        phase:
          description: >-
            serving while the node is not draining, and then waiting, leaving, telling and drained.
            docs/operate/console.md explains the phases.
          type: string
        told:
          description: The number of subscribers that the node has disconnected
          type: integer
          format: int64
        left:
          description: The number of remaining subscribers
          type: integer
        rate:
          description: How many subscribers the node disconnects per second
          type: integer
        seconds:
          description: The time since the drain began
          type: number
          format: double
        connections:
          description: The number of all open connections, including those of backends
          type: integer
    Cluster:
      type: object
      required: [self, relay, ring_changes, registry, nodes]
      properties:
        self:
          description: The name of the responding node
          type: string
        relay:
          description: True if that node serves subscribers of keys that it does not own
          type: boolean
        ring_changes:
          description: >-
            How often a node has joined, left or changed its weight since the responding node
            started
          type: integer
          format: int64
        registry: {$ref: "#/components/schemas/Registry"}
        nodes:
          description: The members of the cluster
          type: array
          items: {$ref: "#/components/schemas/ClusterNode"}
    Registry:
      description: The service through which the nodes find each other
      type: object
      required: [kind, healthy]
      properties:
        kind:
          description: store, static, zookeeper or etcd
          type: string
        healthy:
          description: True while the registry is reachable
          type: boolean
        error:
          description: Since when and why the registry is unreachable
          type: string
    ClusterNode:
      description: The counts are absent if the node did not answer.
      type: object
      required: [name, weight, share, self, admin, tcp, ws]
      properties:
        name:
          description: The name of the node
          type: string
        weight:
          description: Its setting cluster.weight
          type: integer
        share:
          description: The fraction of all keys that the node owns, from 0 to 1
          type: number
          format: double
        self:
          description: True for the responding node
          type: boolean
        admin:
          description: The addresses for backends and other nodes, each as HOST:PORT
          type: array
          items: {type: string}
        tcp:
          description: The addresses for TCP clients
          type: array
          items: {type: string}
        ws:
          description: The addresses for WebSocket clients
          type: array
          items: {type: string}
        connections:
          description: The number of client connections
          type: integer
          format: int64
        subscriptions:
          description: The number of their subscriptions
          type: integer
          format: int64
        keys:
          description: How many keys have subscribers on the node
          type: integer
          format: int64
        relays:
          description: How many of those keys are owned by another node
          type: integer
          format: int64
        link: {$ref: "#/components/schemas/Link"}
    Link:
      description: The connection from the responding node to another node
      type: object
      required: [up, follows, lag_seconds]
      properties:
        up:
          description: True while the link works
          type: boolean
        error:
          description: Why the link is down
          type: string
        follows:
          description: The number of keys whose messages arrive over the link
          type: integer
          format: int64
        lag_seconds:
          description: >-
            The longest delay of a message in the last 10 seconds, or 0 if none has arrived
          type: number
          format: double
    Owner:
      type: object
      required: [key, node, self, admin, tcp, ws]
      properties:
        key:
          description: The name of the key
          type: string
        node:
          description: The name of its owner
          type: string
        self:
          description: True if the owner is the responding node
          type: boolean
        admin:
          description: The addresses for backends and other nodes, each as HOST:PORT
          type: array
          items: {type: string}
        tcp:
          description: The addresses for TCP clients
          type: array
          items: {type: string}
        ws:
          description: The addresses for WebSocket clients
          type: array
          items: {type: string}
