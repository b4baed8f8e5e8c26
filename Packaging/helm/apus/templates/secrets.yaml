{{- if not .Values.secrets.clusterKey }}
{{- $name := include "apus.clusterKeySecret" . }}
{{- $existing := dig "data" "cluster.key" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and so does their key.
    helm.sh/resource-policy: keep
data:
  cluster.key: {{ $existing | default (randAlphaNum 64 | b64enc) | quote }}
{{- end }}
{{- if not .Values.secrets.apiKeys }}
{{- $name := include "apus.apiKeysSecret" . }}
{{- $existing := dig "data" "admin.key" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- $key := $existing | b64dec | default (printf "apus_%s" (randAlphaNum 64)) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
data:
  admin.key: {{ $key | b64enc | quote }}
  api-keys: {{ printf "admin:sha256:%s\n" (sha256sum $key) | b64enc | quote }}
{{- end }}
