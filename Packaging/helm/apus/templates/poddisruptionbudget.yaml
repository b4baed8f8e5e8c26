{{- if and .Values.disruptionBudget.enabled (eq (include "apus.mode" .) "cluster") }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.disruptionBudget.maxUnavailable }}
  selector:
    matchLabels: {{- include "apus.selector" . | nindent 6 }}
{{- end }}
