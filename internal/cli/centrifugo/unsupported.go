package centrifugo

import "strings"

// unsupported lists the options that have no setting in gopush and do not restrict clients, with
// the advice for the operator. Spaces separate the paths, and the first matching row applies.
var unsupported = []struct{ paths, advice string }{
	{"grpc_api.*", "gopush has no gRPC API. Let your backend call the HTTP API."},
	{
		"uni_websocket.* uni_sse.* uni_http_stream.* uni_grpc.* client.connect_code_to_unidirectional_disconnect.* 5:client_connect_code_*",
		"gopush does not have the unidirectional transports. Use a Centrifuge SDK, or gopush's own Server-Sent Events.",
	},
	{"webtransport.* 5:sockjs*", "gopush does not have this transport. Use WebSocket, with HTTP streaming or Server-Sent Events as a fallback."},
	{"map_broker.* shared_poll.*", "gopush has no maps and no shared poll. Use presence, or a channel with history, instead."},
	{"consumers consumers.*", "gopush has no consumers. For PostgreSQL, set postgres.outbox and call gopush.push. Otherwise let a program of yours call the HTTP API."},
	{"rpc.ping.*", "gopush does not answer this method itself. Answer it in the RPC hook."},
	{"init.*", "gopush does not have this endpoint. Remove the request from your clients."},
	{"http_server.http3.enabled http_server.h2c_external", "gopush speaks HTTP/1.1. Put a proxy in front of it if you need another version."},
	{"http_api.error_mode", "gopush has no such default. Let your backend send the header X-Centrifugo-Error-Mode: transport."},
	{"admin.*", "gopush has a console of its own. Open the address of the admin listener in a browser, and enter an API key."},
	{"prometheus.* health.* debug.*", "gopush serves /metrics, /readyz and /debug/pprof on 127.0.0.1:6971, which the setting ops changes. Update your monitoring: the metrics have other names."},
	{"graphite.* opentelemetry.*", "gopush does not export this. Collect /metrics from the ops listener instead."},
	{"log.file pid_file", "gopush logs to standard error and writes no such file. Leave this to your service manager."},
	{"channel.history_meta_ttl client.channel_position_*", keptPositions},
	{"channel.publication_data_format*", "No open namespace uses this format, so it is left out. Nothing to do."},
	{"client.history_max_publication_limit client.recovery_max_publication_limit", repliesLimitedBySize},
	{"client.connect_include_server_time", "gopush does not send its time to clients. Send it in the data of the connect hook."},
	{
		"websocket.compression* websocket.decompressed_message_size_limit",
		"gopush compresses large WebSocket messages if the client supports that, and needs no option for it. Nothing to do.",
	},
	{
		"client.pong_timeout client.stale_close_delay client.presence_update_interval client.concurrency " +
			"websocket.read_buffer_size websocket.write_buffer_size websocket.use_write_buffer_pool websocket.write_timeout " +
			"sse.max_request_body_size http_stream.max_request_body_size node.info_metrics_aggregate_interval 5:gomaxprocs 5:shutdown_termination_delay",
		"gopush chooses this timing or size by itself. Nothing to do.",
	},
	{
		"swagger.* usage_stats.disabled enable_unreleased_features client.token.insecure_skip_jwks_endpoint_safety_check " +
			"client.subscription_token.insecure_skip_jwks_endpoint_safety_check",
		"gopush does not have this feature. Nothing to do.",
	},
}

// restrictionsOfPRO lists the options with which Centrifugo PRO restricts clients. Spaces
// separate the paths.
const restrictionsOfPRO = "client.rate_limit.* channel.patterns user_block.* token_revoke.* user_tokens_invalidate.* " +
	"5:client_command_rate_limit* 5:user_command_rate_limit* 5:redis_user_command_rate_limit* 5:client_error_limits* " +
	"5:user_block* 5:token_revoke* 5:user_tokens_invalidate*"

// fixedPaths lists the endpoints whose paths cannot be changed in gopush.
var fixedPaths = []struct{ section, path string }{
	{"websocket", "/connection/websocket"},
	{"sse", "/connection/sse"},
	{"http_stream", "/connection/http_stream"},
	{"emulation", "/emulation"},
	{"http_api", "/api"},
}

// reportUnsupported reports the known options that the other steps of the translation have left.
func (t *translation) reportUnsupported() {
	t.refuse("gopush does not have this restriction of Centrifugo PRO. Remove the option. gopush can limit how fast clients publish, "+
		"and your backend can revoke a user's tokens.", strings.Fields(restrictionsOfPRO)...)
	t.refuse("gopush cannot turn WebSocket off. Remove the option, and block /connection/websocket in a proxy if you must.", "websocket.disabled")
	t.find("sse.enabled") // gopush always serves these two transports, with the rights of WebSocket.
	t.find("http_stream.enabled")
	for _, fixed := range fixedPaths {
		if option := fixed.section + ".handler_prefix"; strings.TrimRight(t.text(option), "/") != fixed.path {
			t.advise("gopush serves this at "+fixed.path+". Change the URL in your app, or rewrite the path in a proxy.", option)
		}
	}
	for _, row := range unsupported {
		t.advise(row.advice, strings.Fields(row.paths)...)
	}
}
