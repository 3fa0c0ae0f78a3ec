{{- $name := include "tenure.name" . }}
apiVersion: v1
kind: Service # gives each pod a name: POD.{{ $name }}.NAMESPACE.svc
metadata:
  name: {{ $name }}
  {{- include "tenure.metadata" (dict "root" .) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # members must find each other to become ready
  selector:
    {{- include "tenure.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 2379}
    - {name: members, port: 2380}
    - {name: monitors, port: 2381}
---
apiVersion: v1
kind: Service # one address for clients, which leads to the members that are ready
metadata:
  name: {{ $name }}-clients
  {{- include "tenure.metadata" (dict "root" . "annotations" (.Values.service).annotations) | nindent 2 }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "tenure.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 2379}
