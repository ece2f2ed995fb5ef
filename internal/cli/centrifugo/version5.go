package centrifugo

import (
	"slices"
	"strings"
)

// only5 begins the paths of those options of Centrifugo 5 that have no path in version 6.
const only5 = "5:"

// renamed maps options of version 5 to their paths in version 6. It has the options for which
// renamedGroups has no rule.
var renamed = map[string]string{
	"name": "node.name", "engine": "engine.type", "broker": "broker.type",
	"namespaces": "channel.namespaces", "global_history_meta_ttl": "channel.history_meta_ttl",
	"api_disable": "http_api.disabled", "websocket_disable": "websocket.disabled", "usage_stats_disable": "usage_stats.disabled",
	"separate_subscription_token_config": "client.subscription_token.enabled",
	"user_subscribe_to_personal":         personalChannel + "enabled",
	"user_personal_channel_namespace":    personalChannel + "personal_channel_namespace",
	"user_personal_single_connection":    personalChannel + "single_connection",
	"global_presence_ttl":                "engine.redis.presence_ttl",
	"global_redis_presence_user_mapping": "engine.redis.presence_user_mapping",
	"rpc_ping":                           "rpc.ping.enabled", "rpc_ping_method": "rpc.ping.method",
	"http3": "http_server.http3.enabled", "tls_autocert": "http_server.tls_autocert.enabled",
}

// renamedGroups lists options of Centrifugo 5 whose path results from replacing a prefix. The
// member * stands for every name that begins with the prefix. The first matching group applies.
var renamedGroups = []struct{ prefix, section, members string }{
	{"", "", "pid_file proxies consumers enable_unreleased_features"},
	{"", "http_server.", "address port internal_address internal_port tls_external"},
	{"", "client.", "allowed_origins allow_anonymous_connect_without_token disallow_anonymous_connection_tokens ping_interval pong_timeout"},
	{"", withoutNamespace, "presence join_leave force_push_join_leave history_size history_ttl history_meta_ttl " +
		"force_positioning allow_positioning force_recovery allow_recovery force_recovery_mode allowed_delta_types delta_publish " +
		"allow_subscribe_for_anonymous allow_subscribe_for_client allow_user_limited_channels channel_regex " +
		"allow_publish_for_anonymous allow_publish_for_subscriber allow_publish_for_client " +
		"allow_presence_for_anonymous allow_presence_for_subscriber allow_presence_for_client " +
		"allow_history_for_anonymous allow_history_for_subscriber allow_history_for_client " +
		"proxy_subscribe proxy_publish proxy_sub_refresh proxy_subscribe_stream proxy_stream_subscribe proxy_subscribe_stream_bidirectional " +
		"subscribe_proxy_name publish_proxy_name sub_refresh_proxy_name subscribe_stream_proxy_name " +
		"subscribe_cel publish_cel presence_cel history_cel"},
	{"client_", "client.", "insecure insecure_skip_token_signature_verify user_id_http_header concurrency " +
		"expired_close_delay expired_sub_close_delay stale_close_delay presence_update_interval connect_include_server_time " +
		"channel_limit queue_max_size connection_limit user_connection_limit connection_rate_limit " +
		"channel_position_check_delay channel_position_max_time_lag history_max_publication_limit recovery_max_publication_limit"},
	{"channel_", "channel.", "max_length private_prefix namespace_boundary user_boundary user_separator patterns"},
	{"token_", "client.token.", tokenOptionsOf5},
	{"subscription_token_", "client.subscription_token.", tokenOptionsOf5},
	{"rpc_", "rpc.", "namespaces namespace_boundary"},
	{"api_", "http_api.", "key insecure external error_mode handler_prefix"},
	{"log_", "log.", "level file"},
	{"shutdown_", "shutdown.", "timeout"},
	{"node_", "node.", "info_metrics_aggregate_interval"},
	{"tls_autocert_", "http_server.tls_autocert.", "*"},
	{"nats_", "broker.nats.", "*"},
}

const tokenOptionsOf5 = "hmac_secret_key rsa_public_key ecdsa_public_key jwks_public_endpoint audience audience_regex issuer issuer_regex user_id_claim"

// switchedSections lists the sections that Centrifugo 5 turns on with their bare name, as in
// "admin": true. Their other options begin with that name, as in admin_password.
const switchedSections = "admin debug prometheus health swagger graphite opentelemetry grpc_api websocket webtransport " +
	"sse http_stream emulation uni_websocket uni_sse uni_http_stream uni_grpc"

// tlsSections maps the names of TLS options in Centrifugo 5 to their sections.
var tlsSections = map[string]string{"tls": "http_server.tls.", "redis_tls": "engine.redis.tls.", "redis_sentinel_tls": "engine.redis.sentinel_tls."}

// tlsOptions maps the ends of the names of TLS options in Centrifugo 5 to those in version 6.
var tlsOptions = map[string]string{
	"": "enabled", "_cert": "cert_pem", "_cert_pem": "cert_pem", "_key": "key_pem", "_key_pem": "key_pem",
	"_root_ca": "server_ca_pem", "_root_ca_pem": "server_ca_pem", "_client_ca": "client_ca_pem", "_client_ca_pem": "client_ca_pem",
	"_server_name": "server_name", "_insecure_skip_verify": "insecure_skip_verify",
}

// pathOfVersion5 returns the path of a top-level option of Centrifugo 5.
func pathOfVersion5(name string) string {
	if path, ok := renamed[name]; ok {
		return path
	}
	for _, group := range renamedGroups {
		rest, ok := strings.CutPrefix(name, group.prefix)
		if ok && (group.members == "*" || slices.Contains(strings.Fields(group.members), rest)) {
			return group.section + rest
		}
	}
	for prefix, section := range tlsSections {
		if rest, ok := strings.CutPrefix(name, prefix); ok && tlsOptions[rest] != "" {
			return section + tlsOptions[rest]
		}
	}
	for section := range strings.FieldsSeq(switchedSections) {
		if name == section {
			return section + ".enabled"
		} else if rest, ok := strings.CutPrefix(name, section+"_"); ok && rest != "enabled" && rest != "disabled" {
			return section + "." + rest
		}
	}
	if rest, ok := strings.CutPrefix(name, "redis_"); ok {
		return "engine.redis." + rest
	}
	return only5 + name
}
