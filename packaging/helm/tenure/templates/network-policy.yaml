{{- /* These also allow all that members and hooks need in a namespace that denies by default. */}}
{{- if (.Values.networkPolicy).enabled }}
{{- $members := dict "podSelector" (dict "matchLabels" (include "tenure.selector" . | fromYaml)) }}
{{- $hooks := dict "podSelector" (dict "matchLabels" (include "tenure.hookSelector" . | fromYaml)) }}
{{- $namespace := list (dict "podSelector" dict) }}
{{- /* OpenShift's DNS pods listen on 5353. */}}
{{- $dns := "[{port: 53, protocol: UDP}, {port: 53}, {port: 5353, protocol: UDP}, {port: 5353}]" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tenure.name" . }}
  {{- include "tenure.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector: {{ toJson $members.podSelector }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 2379}]
      from: {{ concat (list $members $hooks) (.Values.networkPolicy.clients | default $namespace) | toJson }}
    - ports: [{port: 2380}]
      from: [{{ toJson $members }}]
    - ports: [{port: 2381}]
      from: {{ .Values.networkPolicy.monitors | default $namespace | toJson }}
  egress:
    - ports: [{port: 2379}, {port: 2380}]
      to: [{{ toJson $members }}]
    - ports: {{ $dns }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "tenure.name" . }}-hooks
  {{- include "tenure.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector: {{ toJson $hooks.podSelector }}
  policyTypes: [Egress]
  egress:
    - ports: [{port: 2379}]
      to: [{{ toJson $members }}]
    - ports: {{ $dns }}
{{- end }}
