apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  {{- include "apus.metadata" . | nindent 2 }}
data:
  apus.yaml: |
    {{- include "apus.configuration" . | nindent 4 }}
---
# Keys of ingress-nginx's ConfigMap; nodes apply changes at once.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-nginx
  {{- include "apus.metadata" . | nindent 2 }}
{{- with .Values.nginx }}
data:
  {{- range $key, $value := . }}
  {{ $key }}: {{ ternary (int64 $value) $value (kindIs "float64" $value) | toString | quote }}
  {{- end }}
{{- end }}
---
# The first pod puts the cluster's key here.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-key
  {{- include "apus.metadata" . | nindent 2 }}
{{- if .Values.class.create }}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: {{ .Values.class.name }}
  labels: {apus/dedicated: "true"}
  {{- if .Values.class.default }}
  annotations: {ingressclass.kubernetes.io/is-default-class: "true"}
  {{- end }}
spec:
  controller: {{ dig "kubernetes" "controller" "k8s.io/ingress-nginx" .Values.config }}
{{- end }}
