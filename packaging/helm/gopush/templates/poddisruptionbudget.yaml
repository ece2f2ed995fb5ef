apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "gopush.name" . }}
  labels:
    {{- include "gopush.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.disruptionBudget.maxUnavailable }}
  # A node that is not ready serves nobody, so it need not block the maintenance of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "gopush.selector" . | nindent 6 }}
