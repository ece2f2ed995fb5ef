// This program receives every stored message with a consumer group, even after it was offline.
// It exits when its connection closes. The next run begins with the first unacknowledged message.
#include <hiredis/hiredis.h>
#include <stdio.h>

int main(void) {
	redisContext *c = redisConnect("127.0.0.1", 6969);
	freeReplyObject(redisCommand(c, "XGROUP CREATE hello my-phone 0 MKSTREAM")); /* BUSYGROUP: it exists */
	const char *since = "0";
	redisReply *reply;
	while ((reply = redisCommand(c, "XREADGROUP GROUP my-phone app BLOCK 30000 STREAMS hello %s", since)) != NULL) {
		redisReply *messages = reply->type == REDIS_REPLY_ARRAY ? reply->element[0]->element[1] : NULL;
		for (size_t i = 0; messages != NULL && i < messages->elements; i++) {
			redisReply *id = messages->element[i]->element[0], *fields = messages->element[i]->element[1];
			printf("%s\n", fields->element[1]->str);
			freeReplyObject(redisCommand(c, "XACK hello my-phone %s", id->str));
		}
		freeReplyObject(reply);
		since = ">";
	}
}
