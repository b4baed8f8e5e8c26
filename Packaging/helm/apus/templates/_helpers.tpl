{{/* The name of the StatefulSet, short enough for the suffixes of its pods and Services. */}}
{{- define "apus.name" -}}
{{- $name := ternary .Release.Name (printf "%s-apus" .Release.Name) (contains "apus" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "apus.selector" -}}
app.kubernetes.io/name: apus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Another name keeps front pods out of the StatefulSet's disruption budget and DNS records. */}}
{{- define "apus.frontSelector" -}}
app.kubernetes.io/name: apus-front
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The pods that accept MQTT clients. */}}
{{- define "apus.clientSelector" -}}
apus/clients: {{ include "apus.name" . | quote }}
{{- end }}

{{- define "apus.labels" -}}
{{ include "apus.selector" . }}
{{ include "apus.releaseLabels" . }}
{{- end }}

{{- define "apus.releaseLabels" -}}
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

{{/* `helm upgrade --reuse-values` leaves out the defaults of values that the old chart lacked. */}}
{{- define "apus.probePort" -}}
{{ .Values.probePort | default 18091 | int }}
{{- end }}

{{- define "apus.updateStrategy" -}}
{{ .Values.updateStrategy | default "RollingUpdate" }}
{{- end }}

{{/* apus.yaml: the chart's options, merged with .Values.config. */}}
{{- define "apus.config" -}}
{{- $listeners := dict
      "tcp" (dict "address" ":1883")
      "ws" (dict "address" ":8083")
      "http" (dict "address" ":8091")
      "kubelet" (dict "kind" "http" "address" (printf ":%s" (include "apus.probePort" .)))
      "links" (dict "address" ":7947")
      "gossip" (dict "address" ":7946") }}
{{- $config := dict "listeners" $listeners "cluster" (dict "keyFile" "/etc/apus/cluster.key") "admin" (dict "apiKeyFile" "/etc/apus/api-keys") }}
{{- if .Values.secrets.acceptedClusterKey }}
{{- $_ := set $config.cluster "acceptedKeyFiles" (list "/etc/apus/accepted.key") }}
{{- end }}
{{- if .Values.secrets.tls }}
{{- $_ := set $listeners "tls" (dict "address" ":8883" "certificates" (list "/etc/apus/tls.crt") "keys" (list "/etc/apus/tls.key")) }}
{{- end }}
{{- if not .Values.service.plaintext }}
{{- $_ := unset (unset $listeners "tcp") "ws" }}
{{- end }}
{{- if .Values.secrets.passwords }}
{{- $_ := set $config "authentication" (dict "order" (list "store" "password") "passwordFile" "/etc/apus/passwords") }}
{{- end }}
{{- if .Values.secrets.sinks }}
{{- $_ := set $config "sinks" (dict "secretsDirectory" "/etc/apus-sinks") }}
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
{{- if $cluster.role }}
{{- fail "the chart sets cluster.role; remove it from config, and use role and front.enabled" }}
{{- end }}
{{- if and (eq (.Values.role | default "full") "store") (not (.Values.front).enabled) }}
{{- fail "role is store, so clients could not connect; set front.enabled" }}
{{- end }}
{{- if pick (.Values.config.listeners | default dict) "http" "kubelet" }}
{{- fail "the chart uses listeners.http and listeners.kubelet; for TLS or a proxy, add another listener with kind: http" }}
{{- end }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "apus.name" .) }}
{{- $mode := dig "metadata" "annotations" "apus/mode" "" $running }}
{{- if and $mode (ne $mode (include "apus.mode" .)) (ne (int .Values.replicaCount) 0) }}
{{- fail "replicaCount cannot change between 1 and 3 or more; install a new release" }}
{{- end }}
{{- if not (or $running .Values.fullnameOverride (regexMatch "^[a-z][-a-z0-9]*$" (include "apus.name" .))) }}
{{- fail (printf "the Service name '%s' must begin with a letter and have no dot; rename the release, or set fullnameOverride" (include "apus.name" .)) }}
{{- end }}
{{- if $running }}
{{- include "apus.requireSameVolumeSize" (dict "running" $running "size" .Values.persistence.size) }}
{{- end }}
{{- if and $running (eq (include "apus.updateStrategy" .) "RollingUpdate") }}
{{- include "apus.requireReadyPods" (dict "name" (include "apus.name" .) "namespace" .Release.Namespace "count" (min $running.spec.replicas .Values.replicaCount)) }}
{{- else if dig "spec" "updateStrategy" "rollingUpdate" "" $running }}
{{- include "apus.requireRemovableStrategy" $running.metadata }}
{{- end }}
{{- end }}

{{/*
With podManagementPolicy Parallel, a rolling update deletes the last pod even while another is down,
and ignores the disruption budget. The last pod itself may be down, as after an update with a wrong
option. If no pod is ready, there is no quorum to lose.
*/}}
{{- define "apus.requireReadyPods" -}}
{{- $unready := list }}
{{- range $ordinal := until (int .count) }}
{{- $name := printf "%s-%d" $.name $ordinal }}
{{- $pod := lookup "v1" "Pod" $.namespace $name }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) }}
{{- $unready = append $unready $name }}
{{- end }}
{{- end }}
{{- if and (without $unready (printf "%s-%d" .name (sub .count 1))) (lt (len $unready) (int .count)) }}
{{- fail (printf "not ready: %s; a rolling update would stop another pod and could lose the quorum. Wait, or set updateStrategy=OnDelete and replace the pods yourself" (join ", " $unready)) }}
{{- end }}
{{- end }}

{{/*
OnDelete forbids the field rollingUpdate, which Kubernetes added to releases of the chart 0.4.0.
Helm 4 applies on the server, where no manifest can remove a field that Helm does not own.
*/}}
{{- define "apus.requireRemovableStrategy" -}}
{{- range .managedFields }}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}
{{- fail (printf `Helm cannot switch this release to OnDelete by itself. Run this, which stops no pod, and upgrade again: kubectl -n %s patch statefulset %s --type merge -p '{"spec":{"updateStrategy":{"rollingUpdate":null}}}'` $.namespace $.name) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Kubernetes would say only "Forbidden". It rewrites 1024Mi as 1Gi, so only like units are compared. */}}
{{- define "apus.requireSameVolumeSize" -}}
{{- $old := (first .running.spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- if and (ne $old .size) (eq (regexReplaceAll "^[0-9]+" $old "") (regexReplaceAll "^[0-9]+" .size "")) }}
{{- fail (printf "persistence.size cannot change from %s to %s in a running StatefulSet; follow 'Enlarge the volumes' in Docs/Run/CONTAINERS.md" $old .size) }}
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
