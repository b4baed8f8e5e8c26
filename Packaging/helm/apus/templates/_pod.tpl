{{/* The pod of a node with `role` and `selector`. `own` overrides some values of `root`. */}}
{{- define "apus.pod" -}}
{{- with .root -}}
metadata:
  labels: {{- $.selector | nindent 4 }}
    {{- include "apus.releaseLabels" . | nindent 4 }}
    {{- if ne $.role "store" }}{{ include "apus.clientSelector" . | nindent 4 }}{{ end }}
    {{- with .Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    checksum/config: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  automountServiceAccountToken: false
  # Kubernetes would set variables such as APUS_PORT, which look like options.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with ($.own.nodeSelector | default .Values.nodeSelector) }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with ($.own.tolerations | default .Values.tolerations) }}
  tolerations: {{- toYaml . | nindent 4 }}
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
            matchLabels: {{- $.selector | nindent 14 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- $.selector | nindent 16 }}
      {{- end }}
  {{- if .Values.zones.topologyKey }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: {{ .Values.zones.topologyKey }}
      whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
      labelSelector:
        matchLabels: {{- $.selector | nindent 10 }}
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
        - {name: CHART_ROLE, value: {{ $.role }}}
        - {name: CHART_MODE, value: {{ include "apus.mode" . }}}
        {{- with .Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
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
      resources: {{- toYaml ($.own.resources | default .Values.resources) | nindent 8 }}
      securityContext: {{- toYaml .Values.securityContext | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/apus}
        - {name: config, mountPath: /etc/apus, readOnly: true}
        {{- if .Values.secrets.sinks }}
        - {name: sink-secrets, mountPath: /etc/apus-sinks, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- if eq $.role "front" }}
    - {name: data, emptyDir: {}}
    {{- end }}
    - name: config
      projected:
        # 0440
        defaultMode: 288
        sources:
          - configMap: {name: {{ include "apus.name" . }}}
          - secret:
              name: {{ include "apus.clusterKeySecret" . | quote }}
              items: [{key: cluster.key, path: cluster.key}]
          {{- with .Values.secrets.acceptedClusterKey }}
          - secret: {name: {{ quote . }}, items: [{key: cluster.key, path: accepted.key}]}
          {{- end }}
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
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
{{- end }}
