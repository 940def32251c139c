{{- define "apus.labels" -}}
{app.kubernetes.io/name: apus, app.kubernetes.io/instance: {{ .Release.Name }}}
{{- end }}

{{- define "apus.metadata" -}}
namespace: {{ .Release.Namespace }}
labels: {{ include "apus.labels" . }}
{{- end }}

{{/* What the chart writes into apus.yaml. */}}
{{- define "apus.defaults" -}}
include: /run/apus/pod.yaml
cluster:
  address: "0.0.0.0:7946"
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

{{- define "apus.container" -}}
image: {{ .Values.image }}
imagePullPolicy: IfNotPresent
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
