# MQTT clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "apus.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy }}
  {{- end }}
  {{- if (.Values.front).enabled }}
  selector: {{- include "apus.clientSelector" . | nindent 4 }}
  {{- else }}
  selector: {{- include "apus.selector" . | nindent 4 }}
  {{- end }}
  ports:
    {{- if .Values.service.plaintext }}
    - {name: mqtt, port: 1883, targetPort: mqtt}
    - {name: websocket, port: 8083, targetPort: websocket}
    {{- end }}
    {{- if .Values.secrets.tls }}
    - {name: mqtts, port: 8883, targetPort: mqtts}
    {{- end }}
    {{- with .Values.service.extraPorts }}{{ toYaml . | nindent 4 }}{{ end }}
---
# The HTTP API and the metrics.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "apus.name" . }}-api
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  # One range without a leader makes all pods unready, and the API is needed to repair that.
  publishNotReadyAddresses: true
  selector: {{- include "apus.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8091, targetPort: http}
---
# The DNS names of the pods. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "apus.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "apus.selector" . | nindent 4 }}
  ports:
    - {name: links, port: 7947, targetPort: links}
{{- if (.Values.front).enabled }}
---
# The metrics of the front pods, with a DNS record for each.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "apus.name" . }}-front-api
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "apus.frontSelector" . | nindent 4 }}
  ports:
    - {name: http, port: 8091, targetPort: http}
{{- end }}
