apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
  {{- include "apus.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "apus.labels" . }}
rules:
  - {apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [""], resources: [services, secrets], verbs: [list, watch]}
  {{- if or (.Values.gateways).enabled (dig "kubernetes" "namespace_selector" "" .Values.config) }}
  - {apiGroups: [""], resources: [namespaces], verbs: [list, watch]}
  {{- end }}
  {{- if .Values.status }}
  - {apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [patch]}
  {{- end }}
  {{- if (.Values.gateways).enabled }}
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses, gateways, httproutes, grpcroutes, referencegrants]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses/status, gateways/status, httproutes/status, grpcroutes/status]
    verbs: [patch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [tlsroutes, tcproutes, udproutes, backendtlspolicies, listenersets]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [tlsroutes/status, tcproutes/status, udproutes/status, backendtlspolicies/status, listenersets/status]
    verbs: [patch]
  # Gateways and BackendTLSPolicies reference CA certificates in ConfigMaps.
  - {apiGroups: [""], resources: [configmaps], verbs: [list, watch]}
  # The GatewayClass status reports whether Apus supports the version of the CRDs.
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [list, watch]}
  {{- end }}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  # A pod reads its zone from its Node.
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "apus.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Release.Name }}}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}, namespace: {{ .Release.Namespace }}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}
  {{- include "apus.metadata" . | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-nginx], verbs: [list, watch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ .Release.Name }}-key], verbs: [get, patch]}
  {{- if (.Values.gateways).enabled }}
  # Apus creates a Service for each Gateway in this namespace.
  - {apiGroups: [""], resources: [services], verbs: [create, patch, delete]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}
  {{- include "apus.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}, namespace: {{ .Release.Namespace }}}]
