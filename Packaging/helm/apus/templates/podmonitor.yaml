{{- $monitor := .Values.podMonitor | default dict }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
    {{- with $monitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [apus, apus-front]}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ $monitor.interval | default "15s" }}
      authorization:
        credentials:
          name: {{ required "podMonitor needs secrets.metricsKey, a Secret with an API key as metrics.key" .Values.secrets.metricsKey | quote }}
          key: metrics.key
{{- end }}
