# The same configuration as config.json.
http_api:
  key: the key of the API
client:
  allowed_origins:
    - https://app.example.com
  token:
    hmac_secret_key: "a secret with // and # and /* in it"
channel:
  proxy:
    publish:
      endpoint: http://127.0.0.1:3000/publish
      timeout: 2s
  namespaces:
    - name: chat
      allow_subscribe_for_client: true
      publish_proxy_enabled: true
      history_size: 100
      history_ttl: 5m
