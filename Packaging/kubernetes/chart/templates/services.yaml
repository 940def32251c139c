apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "apus.mergedLabels" (list . .Values.service.labels) | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: {{ .Values.service.externalTrafficPolicy | default "Local" }}
  {{- end }}
  {{- include "apus.entries" (list (pick .Values.service "externalIPs" "ipFamilyPolicy" "ipFamilies") 2) }}
  {{- include "apus.entries" (list (pick .Values.service "loadBalancerClass" "loadBalancerIP" "loadBalancerSourceRanges") 2) }}
  selector: {{ include "apus.labels" . }}
  ports:
    {{- range $name, $port := .Values.service.ports }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}
      {{- with dig "nodePorts" $name "" $.Values.service }}, nodePort: {{ . }}{{ end }}}
    {{- end }}
---
# Nodes discover one another through this Service. It includes unready pods, because a node must find the others to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
  {{- include "apus.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "apus.labels" . }}
  ports:
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: gossip-tcp, port: 7946, protocol: TCP}
