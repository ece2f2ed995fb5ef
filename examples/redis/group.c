// This program receives every stored message with a consumer group, even after it was offline.
// It exits after an error. The next run begins with the first unacknowledged message.
#include <hiredis/hiredis.h>
#include <stdio.h>

int main(void) {
	redisContext *c = redisConnect("127.0.0.1", 6969);
	freeReplyObject(redisCommand(c, "XGROUP CREATE hello my-phone 0 MKSTREAM")); /* BUSYGROUP: it exists */
	for (;;) {
		redisReply *reply = redisCommand(c, "XREADGROUP GROUP my-phone app STREAMS hello 0");
		if (reply == NULL || reply->type == REDIS_REPLY_ERROR) {
			fprintf(stderr, "%s\n", reply == NULL ? c->errstr : reply->str);
			return 1;
		}
		redisReply *pending = reply->element[0]->element[1];
		for (size_t i = 0; i < pending->elements; i++) {
			redisReply *id = pending->element[i]->element[0];
			redisReply *fields = pending->element[i]->element[1];
			if (fields->elements > 0) { /* A deleted message has no fields. */
				printf("%s\n", fields->element[1]->str);
			}
			freeReplyObject(redisCommand(c, "XACK hello my-phone %s", id->str));
		}
		if (pending->elements == 0) {
			/* Wait for new messages. They become pending, so the next round handles them. */
			freeReplyObject(redisCommand(c, "XREADGROUP GROUP my-phone app BLOCK 30000 STREAMS hello >"));
		}
		freeReplyObject(reply);
	}
}
