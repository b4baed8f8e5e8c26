{{- $front := .Values.front | default dict }}
{{- if $front.enabled }}
{{- $name := printf "%s-front" (include "apus.name" .) }}
{{- $scaling := $front.autoscaling | default dict }}
{{- /*
Kubernetes resets `replicas` to 1 when an upgrade removes it. A Deployment that had the field before
it had an autoscaler therefore keeps it, with the number that is running.
*/}}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace $name }}
{{- $keepsReplicas := false }}
{{- if and $scaling.enabled (dig "spec" "replicas" 0 $running) }}
{{- $scaler := lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name }}
{{- $keepsReplicas = or (not $scaler) (dig "metadata" "annotations" "apus/keeps-replicas" "" $running) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
  {{- if $keepsReplicas }}
  annotations: {apus/keeps-replicas: "true"}
  {{- end }}
spec:
  {{- if $keepsReplicas }}
  replicas: {{ $running.spec.replicas }}
  {{- else if not $scaling.enabled }}
  replicas: {{ dig "replicaCount" 2 $front }}
  {{- end }}
  # A pod's clients move only when its replacement is ready.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "apus.frontSelector" . | nindent 6 }}
  template: {{- include "apus.pod" (dict "root" . "role" "front" "selector" (include "apus.frontSelector" .) "own" $front) | nindent 4 }}
{{- if $scaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  {{- $least := dig "minReplicas" 2 $scaling | int }}
  {{- $most := dig "maxReplicas" 12 $scaling | int }}
  {{- if gt $least $most }}
  {{- fail "front.autoscaling.minReplicas must not exceed maxReplicas" }}
  {{- end }}
  minReplicas: {{ $least }}
  maxReplicas: {{ $most }}
  metrics:
    {{- $targets := dict "cpu" (dig "cpuPercent" 70 $scaling) "memory" (dig "memoryPercent" 60 $scaling) }}
    {{- if not (or $targets.cpu $targets.memory $scaling.connectionsPerPod) }}
    {{- fail "front.autoscaling needs cpuPercent, memoryPercent or connectionsPerPod" }}
    {{- end }}
    {{- range $resource, $percent := $targets }}
    {{- if $percent }}
    - type: Resource
      resource:
        name: {{ $resource }}
        target: {type: Utilization, averageUtilization: {{ $percent }}}
    {{- end }}
    {{- end }}
    {{- with $scaling.connectionsPerPod }}
    - type: Pods
      pods:
        metric: {name: apus_connections}
        target: {type: AverageValue, averageValue: {{ int . | quote }}}
    {{- end }}
  {{- with $scaling.behavior }}
  behavior: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if .Values.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "apus.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.disruptionBudget.maxUnavailable }}
  selector:
    matchLabels: {{- include "apus.frontSelector" . | nindent 6 }}
{{- end }}
{{- end }}
