apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "gopush.name" . }}
  labels:
    {{- include "gopush.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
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
        checksum/config: {{ sha256sum .Values.config | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ include "gopush.gracePeriod" . }}
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: gopush
          image: "{{ required "Set image.repository to the gopush image in your registry." .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: GOPUSH_CONFIG, value: /etc/gopush/gopush.toml}
            - {name: GOPUSH_CLUSTER_REGISTRY, value: store}
            - {name: GOPUSH_PUBLIC, value: {{ include "gopush.public" . | quote }}}
            - {name: GOPUSH_ADMIN, value: ":6970"}
            - {name: GOPUSH_OPS, value: ":6971"}
            # The proxy of a service mesh connects from a loopback address.
            - {name: GOPUSH_API_KEYS_ON_LOOPBACK, value: "true"}
            - {name: GOPUSH_DRAIN_DELAY, value: "{{ .Values.drain.delaySeconds }}s"}
            - {name: GOPUSH_DRAIN_TIMEOUT, value: "{{ .Values.drain.timeoutSeconds }}s"}
            - {name: GOPUSH_SHUTDOWN_TIMEOUT, value: "{{ .Values.drain.shutdownSeconds }}s"}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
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
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
