apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "gopush.name" . }}
  labels:
    {{- include "gopush.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  # Kubernetes does not wait for a stopping pod, so all nodes would otherwise drain together.
  minReadySeconds: {{ include "gopush.gracePeriod" . }}
  # Kubernetes refuses a deadline that does not exceed minReadySeconds. Its default is 600.
  progressDeadlineSeconds: {{ add (include "gopush.gracePeriod" .) 600 }}
  # An old node stops only after its replacement has joined the cluster.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      {{- include "gopush.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "gopush.labels" . | nindent 8 }}
      annotations:
        {{- $annotations := dict "checksum/config" (include "gopush.config" . | sha256sum) }}
        {{- /* Otherwise the volume "data" keeps the cluster autoscaler from removing a machine. */}}
        {{- $_ := set $annotations "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "data" }}
        {{- range $name, $value := .Values.podAnnotations }}{{ $_ := set $annotations $name $value }}{{ end }}
        {{- include "gopush.textMap" $annotations | nindent 8 }}
    spec:
      terminationGracePeriodSeconds: {{ include "gopush.gracePeriod" . }}
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.platformAssignsUser }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: gopush
          image: {{ include "gopush.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: GOPUSH_CONFIG, value: /etc/gopush/gopush.toml}
            - {name: GOPUSH_CLUSTER_REGISTRY, value: store}
            - {name: GOPUSH_PUBLIC, value: {{ include "gopush.public" . | quote }}}
            - {name: GOPUSH_ADMIN, value: ":6970"}
            - {name: GOPUSH_OPS, value: ":6971"}
            # The proxy of a service mesh connects from a loopback address.
            - {name: GOPUSH_API_KEYS_ON_LOOPBACK, value: "true"}
            - {name: GOPUSH_DRAIN_DELAY, value: "{{ include "gopush.drainDelay" . }}s"}
            - {name: GOPUSH_DRAIN_TIMEOUT, value: "{{ .Values.drain.timeoutSeconds }}s"}
            - {name: GOPUSH_SHUTDOWN_TIMEOUT, value: "{{ .Values.drain.shutdownSeconds }}s"}
            {{- with .Values.env }}
            {{- include "gopush.textValues" . | nindent 12 }}
            {{- end }}
          {{- with int (include "gopush.preStop" .) }}
          lifecycle:
            preStop:
              sleep: {seconds: {{ . }}}
          {{- end }}
          ports:
            - {name: public, containerPort: 6969}
            - {name: admin, containerPort: 6970}
            - {name: ops, containerPort: 6971}
          # Neither probe fails for a running node because the store is down.
          livenessProbe:
            httpGet: {path: /livez, port: ops}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: ops}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/gopush, readOnly: true}
            - {name: secrets, mountPath: /run/secrets/gopush, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: config
          configMap:
            name: {{ include "gopush.name" . }}
        - name: secrets
          secret:
            secretName: {{ .Values.secretName | quote }}
            defaultMode: 288 # 0440
        # Messages are in the shared store. This volume has only the node's own records.
        - name: data
          emptyDir: {}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "gopush.selector" . | nindent 14 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - {{ ternary . (dict "name" (toString .)) (kindIs "map" .) | toJson }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- include "gopush.textMap" . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- include "gopush.textValues" . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
