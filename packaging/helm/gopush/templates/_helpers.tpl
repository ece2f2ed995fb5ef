{{/* The name of the release's objects. It leaves room for the suffix "-admin". */}}
{{- define "gopush.name" -}}
{{- ternary .Release.Name (printf "%s-gopush" .Release.Name) (contains "gopush" .Release.Name) | trunc 57 | trimSuffix "-" -}}
{{- end }}

{{- define "gopush.selector" -}}
app.kubernetes.io/name: gopush
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "gopush.labels" -}}
{{ include "gopush.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* A node needs up to delay + timeout + 1.5 × shutdown seconds to stop. */}}
{{- define "gopush.gracePeriod" -}}
{{- with .Values.drain -}}
{{- add .delaySeconds .timeoutSeconds (div (mul .shutdownSeconds 3) 2) 5 -}}
{{- end -}}
{{- end }}

{{/* The address of the listener for clients. */}}
{{- define "gopush.public" -}}
:6969
{{- with .Values.tls -}}
{{- if or .certEntry .keyEntry -}}
?tls_cert=/run/secrets/gopush/{{ required "Set tls.certEntry, too." .certEntry -}}
&tls_key=/run/secrets/gopush/{{ required "Set tls.keyEntry, too." .keyEntry -}}
{{- end -}}
{{- end -}}
{{- end }}
