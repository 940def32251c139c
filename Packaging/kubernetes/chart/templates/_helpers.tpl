{{- define "apus.labels" -}}
{app.kubernetes.io/name: apus, app.kubernetes.io/instance: {{ .Release.Name }}}
{{- end }}

{{- define "apus.metadata" -}}
namespace: {{ .Release.Namespace }}
labels: {{ include "apus.labels" . }}
{{- end }}

{{/* The entries of a dictionary that are not empty, each on a new line with the given indentation. */}}
{{- define "apus.entries" -}}
{{- range $key, $value := first . }}
{{- if $value }}{{ dict $key $value | toYaml | nindent (last $) }}{{ end }}
{{- end }}
{{- end }}

{{/* The chart's labels, merged with additional ones. */}}
{{- define "apus.mergedLabels" -}}
{{ merge (include "apus.labels" (first .) | fromYaml) (last . | default dict) | toYaml }}
{{- end }}

{{/* The chart's default contents of apus.yaml. */}}
{{- define "apus.defaults" -}}
include: /run/apus/pod.yaml
cluster:
  address: "[::]:7946"
  join: ["{{ .Release.Name }}-members:7946"]
  key_file: /run/apus/cluster.key
listeners:
  http: {address: "[::]:8080"}
  https: {address: "[::]:8443", tls: {}}
kubernetes:
  listener: [http, https]
  class: {{ .Values.class.name }}
  config_map: {{ .Release.Namespace }}/{{ .Release.Name }}-nginx
  {{- if .Values.status }}
  publish_service: {{ .Release.Namespace }}/{{ .Release.Name }}
  {{- end }}
  {{- if (.Values.gateways).enabled }}
  gateways:
    service: {{ .Release.Namespace }}/{{ .Release.Name }}
    {{- with .Values.gateways.annotations | default .Values.service.annotations }}
    annotations: {{ toJson . }}
    {{- end }}
  {{- end }}
health: {address: "[::]:9902"}
admin: {address: "unix:/run/apus/admin.sock"}
metrics: {address: "[::]:9903"}
log: {access: stdout}
{{- end }}

{{- define "apus.configuration" -}}
{{ mergeOverwrite (include "apus.defaults" . | fromYaml) .Values.config | toYaml }}
{{- end }}

{{/* A duration of apus.yaml in milliseconds, or the default that follows it if it is unset or a variable. */}}
{{- define "apus.milliseconds" -}}
{{- $text := first . | toString | nospace }}
{{- if regexMatch "^(0|([0-9]+[a-z]+)+)$" $text }}
{{- $units := dict "ms" 1 "mil" 1 "s" 1000 "m" 60000 "h" 3600000 "d" 86400000 }}
{{- $sum := 0 }}
{{- range regexFindAll "[0-9]+[a-z]+" $text -1 }}
{{- $sum = add $sum (mul (regexFind "[0-9]+" . | atoi) (get $units (regexFind "ms|mil|[smhd]" .) | default 0)) }}
{{- end }}
{{- $sum }}
{{- else }}
{{- last . }}
{{- end }}
{{- end }}

{{/* The seconds after which Kubernetes kills a pod that is shutting down. */}}
{{- define "apus.gracePeriod" -}}
{{- $drain := (.Values.config).drain | default dict }}
{{- $deadline := include "apus.milliseconds" (list $drain.deadline 30000) }}
{{- /* The default notice is 5 s, and up to 15 s if a load balancer probes slowly. */}}
{{- $seconds := div (add (include "apus.milliseconds" (list $drain.notice 5000)) $deadline 999) 1000 }}
{{- $longest := div (add (include "apus.milliseconds" (list $drain.notice 15000)) $deadline 999) 1000 }}
{{- $explicit := .Values.terminationGracePeriodSeconds }}
{{- if kindIs "invalid" $explicit }}
{{- add $longest 10 }}
{{- else if le (int64 $explicit) $seconds }}
{{- fail (printf "terminationGracePeriodSeconds must exceed the %d s of config.drain.notice and config.drain.deadline; raise it or leave it unset" $seconds) }}
{{- else }}
{{- int64 $explicit }}
{{- end }}
{{- end }}

{{- define "apus.container" -}}
image: {{ .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy | default "IfNotPresent" }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
