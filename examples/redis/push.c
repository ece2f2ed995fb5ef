// This program pushes a stored and an unstored message.
#include <hiredis/hiredis.h>

int main(void) {
	redisContext *c = redisConnect("127.0.0.1", 6970);
	freeReplyObject(redisCommand(c, "XADD hello * msg %s", "stored"));
	freeReplyObject(redisCommand(c, "PUBLISH hello %s", "live"));
	redisFree(c);
}
