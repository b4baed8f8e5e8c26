{{- include "apus.validate" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
  annotations:
    apus/mode: {{ include "apus.mode" . }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "apus.name" . }}-nodes
  # No pod becomes ready without a majority, so the pods must not wait for each other.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ include "apus.updateStrategy" . }}
    {{- if eq (include "apus.updateStrategy" .) "OnDelete" }}
    # Removes the field that Kubernetes has added for the other type.
    rollingUpdate: null
    {{- end }}
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "apus.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "apus.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      # Kubernetes would set variables such as APUS_PORT, which look like options.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "apus.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "apus.selector" . | nindent 20 }}
          {{- end }}
      {{- if .Values.zones.topologyKey }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ .Values.zones.topologyKey }}
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector:
            matchLabels: {{- include "apus.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: apus
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [sh, /etc/apus/start.sh]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with .Values.zones.topologyKey }}
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
            {{- end }}
            # For `kubectl exec POD -- apus ctl`.
            - name: APUSCTL_API_KEY
              valueFrom:
                secretKeyRef: {name: {{ include "apus.apiKeysSecret" . | quote }}, key: admin.key, optional: true}
            - {name: NODES_DOMAIN, value: {{ include "apus.domain" . | quote }}}
            - {name: CHART_MODE, value: {{ include "apus.mode" . }}}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: mqtt, containerPort: 1883}
            - {name: mqtts, containerPort: 8883}
            - {name: websocket, containerPort: 8083}
            - {name: http, containerPort: 8091}
            # In no Service, so that clients of the API cannot use up its connections.
            - {name: probes, containerPort: {{ include "apus.probePort" . }}}
            - {name: links, containerPort: 7947}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          # /healthz responds while the node waits for its peers or reads its data.
          startupProbe:
            httpGet: {path: /healthz, port: probes}
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: probes}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: probes}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # The SIGTERM that follows drains the node: it transfers its leaderships and disconnects
          # its clients gradually. `apus ctl node drain` would keep it drained after the restart.
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ .Values.preStopSeconds | quote }}]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/apus}
            - {name: config, mountPath: /etc/apus, readOnly: true}
            {{- if .Values.secrets.sinks }}
            - {name: sink-secrets, mountPath: /etc/apus-sinks, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          projected:
            # 0440
            defaultMode: 288
            sources:
              - configMap: {name: {{ include "apus.name" . }}}
              - secret:
                  name: {{ include "apus.clusterKeySecret" . | quote }}
                  items: [{key: cluster.key, path: cluster.key}]
              - secret:
                  name: {{ include "apus.apiKeysSecret" . | quote }}
                  items: [{key: api-keys, path: api-keys}]
              {{- with .Values.secrets.passwords }}
              - secret: {name: {{ quote . }}, items: [{key: passwords, path: passwords}]}
              {{- end }}
              {{- with .Values.secrets.tls }}
              - secret:
                  name: {{ quote . }}
                  items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
              {{- end }}
        {{- with .Values.secrets.sinks }}
        # A folder of its own, because a sink can send any file in it.
        - name: sink-secrets
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size | quote }}}
