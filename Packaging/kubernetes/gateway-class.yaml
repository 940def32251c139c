# The class of the Gateways that Apus serves; see docs/gateway-api.md. The cluster needs the CRDs of Gateway API first.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: apus
spec:
  controllerName: apus/gateway
