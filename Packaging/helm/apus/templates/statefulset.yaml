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
  template: {{- include "apus.pod" (dict "root" . "role" (.Values.role | default "full") "selector" (include "apus.selector" .) "own" dict) | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size | quote }}}
