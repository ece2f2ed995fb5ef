apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "gopush.name" . }}
  labels:
    {{- include "gopush.labels" . | nindent 4 }}
data:
  gopush.toml: {{ toJson .Values.config }}
