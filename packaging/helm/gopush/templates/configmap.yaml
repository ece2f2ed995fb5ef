{{- /* The Deployment's environment variables would silently override these settings. */ -}}
{{- $file := fromToml .Values.config -}}
{{- with $file.Error }}{{ fail (printf "The value config is not valid TOML: %s" .) }}{{ end -}}
{{- range list "public" "admin" "ops" "api_keys_on_loopback" "drain_delay" "drain_timeout" "shutdown_timeout" -}}
{{- if hasKey $file . }}{{ fail (printf "Remove %s from config, because the chart sets it. See the values tls and drain." .) }}{{ end -}}
{{- end -}}
{{- if ne (dig "cluster" "registry" "store" $file) "store" }}{{ fail "Remove cluster.registry from config, because the chart sets it." }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "gopush.name" . }}
  labels:
    {{- include "gopush.labels" . | nindent 4 }}
data:
  gopush.toml: {{ toJson .Values.config }}
