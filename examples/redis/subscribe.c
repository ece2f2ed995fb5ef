// This program subscribes to new messages.
#include <hiredis/hiredis.h>
#include <stdio.h>

int main(void) {
	redisContext *c = redisConnect("127.0.0.1", 6969);
	redisReply *reply;
	freeReplyObject(redisCommand(c, "SUBSCRIBE hello"));
	while (redisGetReply(c, (void **)&reply) == REDIS_OK) {
		printf("%s %s\n", reply->element[1]->str, reply->element[2]->str);
		freeReplyObject(reply);
	}
}
