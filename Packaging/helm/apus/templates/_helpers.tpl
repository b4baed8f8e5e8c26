{{/* The name of the StatefulSet, short enough for the suffixes of its pods and Services. */}}
{{- define "apus.name" -}}
{{- $name := ternary .Release.Name (printf "%s-apus" .Release.Name) (contains "apus" .Release.Name) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "apus.selector" -}}
app.kubernetes.io/name: apus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "apus.labels" -}}
{{ include "apus.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The DNS name of the headless Service. */}}
{{- define "apus.domain" -}}
{{ include "apus.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "apus.clusterKeySecret" -}}
{{ .Values.secrets.clusterKey | default (printf "%s-cluster-key" (include "apus.name" .)) }}
{{- end }}

{{- define "apus.apiKeysSecret" -}}
{{ .Values.secrets.apiKeys | default (printf "%s-api-keys" (include "apus.name" .)) }}
{{- end }}

{{/* apus.yaml: the chart's options, merged with .Values.config. */}}
{{- define "apus.config" -}}
{{- $listeners := dict
      "tcp" (dict "address" ":1883")
      "ws" (dict "address" ":8083")
      "http" (dict "address" ":8091")
      "links" (dict "address" ":7947")
      "gossip" (dict "address" ":7946") }}
{{- $config := dict "listeners" $listeners "cluster" (dict "keyFile" "/etc/apus/cluster.key") "admin" (dict "apiKeyFile" "/etc/apus/api-keys") }}
{{- if .Values.secrets.tls }}
{{- $_ := set $listeners "tls" (dict "address" ":8883" "certificates" (list "/etc/apus/tls.crt") "keys" (list "/etc/apus/tls.key")) }}
{{- end }}
{{- if not .Values.service.plaintext }}
{{- $_ := unset (unset $listeners "tcp") "ws" }}
{{- end }}
{{- if .Values.secrets.passwords }}
{{- $_ := set $config "authentication" (dict "order" (list "password") "passwordFile" "/etc/apus/passwords") }}
{{- end }}
{{- if .Values.rules }}
{{- $_ := set $config "authorisation" (dict "file" "/etc/apus/rules") }}
{{- end }}
{{- toYaml (mergeOverwrite $config (deepCopy .Values.config)) }}
{{- end }}

{{/* Refuses values that would give a cluster that cannot start or loses data. */}}
{{- define "apus.validate" -}}
{{- if eq (int .Values.replicaCount) 2 }}
{{- fail "replicaCount is 2, but a cluster needs at least 3 nodes; use 1 for a trial" }}
{{- end }}
{{- if not (or .Values.service.plaintext .Values.secrets.tls) }}
{{- fail "service.plaintext is false, so clients could not connect; set secrets.tls" }}
{{- end }}
{{- $cluster := .Values.config.cluster | default dict }}
{{- if or $cluster.nodes $cluster.join .Values.config.dataDirectory }}
{{- fail "the chart sets cluster.nodes, cluster.join and dataDirectory; remove them from config" }}
{{- end }}
{{- if hasKey (.Values.config.listeners | default dict) "http" }}
{{- fail "the probes use listeners.http; for TLS or a proxy, add another listener with kind: http" }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "apus.name" .) }}
{{- $mode := dig "metadata" "annotations" "apus/mode" "" $running }}
{{- if and $mode (ne $mode (include "apus.mode" .)) (ne (int .Values.replicaCount) 0) }}
{{- fail "replicaCount cannot change between 1 and 3 or more; install a new release" }}
{{- end }}
{{- end }}

{{/* "single" or "cluster". A release that is scaled to 0 keeps its mode. */}}
{{- define "apus.mode" -}}
{{- if eq (int .Values.replicaCount) 0 }}
{{- dig "metadata" "annotations" "apus/mode" "cluster" (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "apus.name" .)) }}
{{- else }}
{{- ternary "single" "cluster" (eq (int .Values.replicaCount) 1) }}
{{- end }}
{{- end }}
