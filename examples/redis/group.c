// This program receives every stored message with a consumer group, even after it was offline.
#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

// check reports whether a command has succeeded, and prints its error otherwise. The error
// BUSYGROUP only means that the group exists.
static bool check(redisContext *c, redisReply *reply) {
	if (reply != NULL && (reply->type != REDIS_REPLY_ERROR || strstr(reply->str, "BUSYGROUP"))) {
		return true;
	}
	fprintf(stderr, "%s\n", reply == NULL ? c->errstr : reply->str);
	return false;
}

// discard is like check, and also frees the reply.
static bool discard(redisContext *c, redisReply *reply) {
	bool ok = check(c, reply);
	freeReplyObject(reply);
	return ok;
}

// handle prints the values of a message. A deleted message has no fields.
static void handle(redisReply *fields) {
	for (size_t i = 1; i < fields->elements; i += 2) {
		printf("%s\n", fields->element[i]->str);
	}
}

// handle_pending handles the pending messages. If there are none, it waits for new messages, which
// are pending at the next call. It returns false after an error.
static bool handle_pending(redisContext *c) {
	redisReply *reply = redisCommand(c, "XREADGROUP GROUP my-phone app STREAMS hello 0");
	bool ok = check(c, reply);
	redisReply *pending = ok ? reply->element[0]->element[1] : NULL;
	for (size_t i = 0; ok && i < pending->elements; i++) {
		const char *id = pending->element[i]->element[0]->str;
		handle(pending->element[i]->element[1]);
		ok = discard(c, redisCommand(c, "XACK hello my-phone %s", id));
	}
	if (ok && pending->elements == 0) {
		ok = discard(c, redisCommand(c, "XREADGROUP GROUP my-phone app BLOCK 30000 STREAMS hello >"));
	}
	freeReplyObject(reply);
	return ok;
}

int main(void) {
	// The timeout is longer than BLOCK, so it ends only a connection that has been lost.
	const struct timeval timeout = {.tv_sec = 40};
	for (;;) {
		redisContext *c = redisConnectWithTimeout("127.0.0.1", 6969, timeout);
		if (!c->err) {
			redisSetTimeout(c, timeout);
		}
		bool ok = discard(c, redisCommand(c, "XGROUP CREATE hello my-phone 0 MKSTREAM"));
		while (ok) {
			ok = handle_pending(c);
		}
		redisFree(c);
		sleep(1);
	}
}
