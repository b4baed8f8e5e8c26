apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
data:
  apus.yaml: | {{- include "apus.config" . | nindent 4 }}
  start.sh: | {{- .Files.Get "files/start.sh" | nindent 4 }}
  {{- with .Values.rules }}
  rules: {{ quote . }}
  {{- end }}
